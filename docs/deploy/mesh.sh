#!/bin/sh
# Three hosts are cabled in a ring, from each host's eth0 to the next host's eth1. eth2 leads to a management switch, which takes over when
# a cable of the ring fails.
#
# Copy the output of `openssl rand -hex 32` into a file named secret on every host. Run this there as root, with N set to the host's
# number: 1, 2 or 3. Then check and measure the paths on host 1:
#
#   railyard check 10.15.15.3:7400 --secret-file secret
#   railyard perf put-bw --time 2s --to 10.15.15.3:7400 --secret-file secret

for nic in eth0 eth1; do
  ip link set $nic up
  ip address add 10.15.15.$N/24 dev $nic
done
ip route add 10.15.15.$((N % 3 + 1)) dev eth0
ip route add 10.15.15.$(((N + 1) % 3 + 1)) dev eth1
ip link set eth2 up
ip address add 192.168.2.$N/24 dev eth2
railyard perf serve --rail 10.15.15.$N:7400 --rail eth2:7400,role=standby --secret-file secret
