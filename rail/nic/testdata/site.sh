# The host whose netlink data is in netlink.json.gz. Its NICs e0 to e14 are veths into another namespace.
set -e
for module in bridge dummy macvlan ipvlan bonding 8021q vrf vxlan geneve ipip ip_gre wireguard tun; do modprobe $module; done
mkdir -p /var/run
ip netns add far
for i in $(seq 0 14); do echo "link add e$i type veth peer name f$i netns far"; done | ip -batch -
for i in $(seq 0 14); do echo "link set f$i up"; done | ip -n far -batch -
ip -n far link add parent index 99 type dummy
ip -n far link add mv9 link parent type macvlan
ip -n far link set mv9 netns $$

ip -batch - <<'END'
link set lo up
link add lag0 type bond mode balance-xor miimon 100
link set e0 master lag0
link set e1 master lag0
link add lag0.10 link lag0 type vlan id 10
link add br0 type bridge
link set lag0.10 master br0
tuntap add tap0 mode tap
link set tap0 master br0
link add patch0 type veth peer name patch1
link set patch1 master br0

link add lag1 type bond mode active-backup miimon 100
link set e2 master lag1
link set e3 master lag1
link add lag2 type bond mode balance-rr miimon 0
link set e4 master lag2
link set e5 master lag2

link add e6.10 link e6 type vlan id 10
link add e6.10.20 link e6.10 type vlan id 20
link add mv0 link e6 type macvlan
link add iv0 link e7 type ipvlan

link add br1 type bridge vlan_filtering 1
link set e10 master br1
link set e11 master br1
link add br1.30 link br1 type vlan id 30

link add red type vrf table 10
link set e12 master red
link add anchor0 type dummy
link add anchor1 type dummy
link set anchor1 master red

link add vx0 type vxlan id 1 dev e13 remote 10.0.13.2 dstport 4789
link add vx1 type vxlan id 2 remote 10.0.14.2 dstport 4789
link add vx2 type vxlan id 3 local 10.255.0.1 dstport 4789
link add vx3 type vxlan id 4 dev e12 remote 10.0.12.2 dstport 4791
link add vx4 type vxlan id 5 local 10.0.13.1 remote 10.0.14.2 dstport 4789
link add vx5 type vxlan external dstport 4790
link add vx6 type vxlan id 6 remote 10.1.6.2 dstport 4789
link add vx7 type vxlan id 7 remote fd00:14::2 dstport 4792
link add gnv0 type geneve id 1 remote 10.0.13.2
link add gre1 type gre local 10.255.0.1 remote 10.255.0.2
link add gretap1 type gretap remote 10.0.0.2
link add ipip1 type ipip remote 10.1.1.2
link add wg0 type wireguard
tuntap add tun0 mode tun
link add vx8 type vxlan id 8 dev wg0 remote 10.2.0.2 dstport 4789
END

for name in $(seq 0 14 | sed s/^/e/) lag0 lag0.10 br0 tap0 patch0 patch1 lag1 lag2 e6.10 e6.10.20 mv0 iv0 mv9 \
	br1 br1.30 red anchor0 anchor1 vx0 vx1 vx2 vx3 vx4 vx6 vx7 gnv0 gre1 gretap1 ipip1 wg0 tun0; do
	echo "link set $name up"
done | ip -batch -

ip -batch - <<'END'
address add 10.0.0.1/24 dev br0
address add 10.0.10.1/24 dev br1
address add 10.0.30.1/24 dev br1.30
address add 10.0.12.1/24 dev e12
address add 10.0.13.1/24 dev e13
address add 10.0.14.1/24 dev e14
address add fd00:14::1/64 dev e14 nodad
address add 10.255.0.1/32 dev lo
address add 10.255.1.1/32 dev anchor0
address add 10.255.2.1/32 dev red
address add 10.255.3.1/32 dev anchor1
address add 10.1.1.1/24 dev vx1
address add 10.1.2.1/24 dev vx2
address add 10.1.6.1/24 dev vx6
route add 10.255.0.2 nexthop via 10.0.13.2 nexthop via 10.0.14.2
route add 10.255.1.2 via 10.0.14.2
route add 10.255.2.2 via 10.0.12.2 vrf red
route add 10.0.99.0/24 via 10.0.10.2
neighbor add 10.0.10.2 lladdr 02:00:00:00:00:10 dev br1
neighbor add 10.0.30.2 lladdr 02:00:00:00:00:10 dev br1.30
neighbor add 10.1.2.2 lladdr 02:00:00:00:00:22 dev vx2
END

bridge -batch - <<'END'
vlan add vid 30 dev e10
vlan add vid 30 dev e11
vlan add vid 30 dev br1 self
fdb add 02:00:00:00:00:10 dev e11 vlan 1 master static
fdb add 02:00:00:00:00:10 dev e10 vlan 30 master static
fdb add 02:00:00:00:00:22 dev vx2 dst 10.0.14.2 self
END
sleep 1 # the bonds select their active members
