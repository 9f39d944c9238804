#!/bin/sh
# A hypervisor with bridges. eth0 and eth1 each lead to their own switch. Each NIC is a member of a bridge, and the bridges have the host's
# addresses.
#
# A bridge that only connects guests gets no rail.
#
# Copy the output of `openssl rand -hex 32` into a file named secret on every host. Run this there as root, with N set to the host's
# number: 1, 2 and so on. Then check and measure the paths on host 1:
#
#   railyard check 10.0.0.2:7400 --secret-file secret
#   railyard perf put-bw --time 2s --to 10.0.0.2:7400 --secret-file secret

for i in 0 1; do
  ip link add vmbr$i up type bridge
  ip link set eth$i up master vmbr$i
  ip address add 10.0.$i.$N/24 dev vmbr$i
done
railyard perf serve --rail ':7400,exclude=docker*' --secret-file secret
