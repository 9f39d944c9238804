package main

import (
	"fmt"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	nics    = 2
	nicRate = 50_000_000 / 8 // bytes per second
)

// fabric is a switch for each NIC number, and hosts that each run one node. Host 0 owns the group, and the others have its members.
type fabric struct {
	switches *lab.Namespace
	hosts    []*lab.Namespace
	nodes    processes
	arrivals chan arrival
}

func portName(host, nic int) string   { return fmt.Sprintf("port%d-%d", host, nic) }
func nicAddress(host, nic int) string { return fmt.Sprintf("10.77.%d.%d", nic, host+1) }

func newFabric(members int) *fabric {
	s := &fabric{switches: must(lab.NewNamespace()), arrivals: make(chan arrival, members)}
	for nic := range nics {
		try(s.switches.Netlink().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: nicName(nic)}}))
		up(s.switches, nicName(nic))
	}
	for i := range members + 1 {
		host := must(lab.NewNamespace())
		s.hosts = append(s.hosts, host)
		for nic := range nics {
			try(host.Connect(nicName(nic), s.switches, portName(i, nic)))
			try(s.switches.Netlink().LinkSetMaster(up(s.switches, portName(i, nic)), up(s.switches, nicName(nic))))
			try(host.Netlink().AddrAdd(up(host, nicName(nic)), must(netlink.ParseAddr(nicAddress(i, nic)+"/24"))))
		}
		s.shape(i, nicRate, nicRate)
	}
	return s
}

// startGroup starts a node on each host, and waits until the group is complete.
func (s *fabric) startGroup(size int) {
	var addresses []string
	for i, host := range s.hosts {
		config := nodeConfig{Broadcast: &broadcastRole{Host: i, Size: size}}
		for nic := range nics {
			config.Rails = append(config.Rails, fmt.Sprint(nicAddress(i, nic), ":", port))
		}
		listener := arrived.Listen(func(a arrival) { s.arrivals <- a })
		p := s.nodes.start(config, nodeproc.Options{Within: host.Do, Listeners: []nodeproc.Listener{listener}})
		addresses = append(addresses, p.Address)
	}
	call(s.nodes[0], startCommand, addresses[1:])
}

func up(n *lab.Namespace, name string) netlink.Link {
	link := must(n.Netlink().LinkByName(name))
	try(n.Netlink().LinkSetUp(link))
	return link
}

// shape sets what each NIC of a host sends and receives, with the bucket and the queue of a lab's rails.
func (s *fabric) shape(host int, send, receive uint64) {
	const bucket = 128 << 10
	limit := func(n *lab.Namespace, name string, rate uint64) {
		try(n.Netlink().QdiscReplace(tokenBucket(up(n, name), rate, bucket, bucket+uint32(rate/200))))
	}
	for nic := range nics {
		limit(s.hosts[host], nicName(nic), send)
		limit(s.switches, portName(host, nic), receive)
	}
}

func (s *fabric) close() {
	s.nodes.kill()
	for _, host := range s.hosts {
		try(host.Close())
	}
	try(s.switches.Close())
}
