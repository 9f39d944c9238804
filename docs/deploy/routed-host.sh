#!/bin/sh
# A routed host with its address on lo. eth0 and eth1 have no IPv4 address. Each leads to its own router, which is at fe80::1. In
# production, a routing daemon would install the route and announce the host's address. eth2 leads to a management switch.
#
# ECMP spreads the 16 connections over both uplinks. Railyard cannot control which uplink a connection takes, so it counts them as one path.
# The management network is the second path.
#
# Copy the output of `openssl rand -hex 32` into a file named secret on every host. Run this there as root, with N set to the host's
# number: 1, 2 and so on. Then check and measure the paths on host 1:
#
#   railyard check 10.255.0.2:7400 --secret-file secret
#   railyard perf put-bw --time 2s --to 10.255.0.2:7400 --secret-file secret

ip address add 10.255.0.$N/32 dev lo
for nic in eth0 eth1 eth2; do ip link set $nic up; done
ip route add 10.255.0.0/24 nexthop via inet6 fe80::1 dev eth0 nexthop via inet6 fe80::1 dev eth1
echo 1 >/proc/sys/net/ipv4/fib_multipath_hash_policy   # spread connections by their ports
ip address add 192.168.2.$N/24 dev eth2
railyard perf serve --rail 10.255.0.$N:7400,connections=16 --rail eth2:7400,role=standby --secret-file secret
