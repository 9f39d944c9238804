package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/vishvananda/netlink"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	nics     = 2
	rate     = 50_000_000 / 8 // of each NIC, in bytes per second
	patience = 2 * time.Minute
)

// site is a switch for each NIC number, and hosts that each run one node. Host 0 owns the group, and the others have its members.
type site struct {
	switches *lab.Namespace
	hosts    []*lab.Namespace
	nodes    []*nodeproc.Process
	arrivals chan arrival
}

func nicName(nic int) string          { return fmt.Sprint("rail", nic) }
func portName(host, nic int) string   { return fmt.Sprintf("port%d-%d", host, nic) }
func nicAddress(host, nic int) string { return fmt.Sprintf("10.77.%d.%d", nic, host+1) }

func newSite(members, size int) *site {
	s := &site{switches: must(lab.NewNamespace()), arrivals: make(chan arrival, members)}
	for nic := range nics {
		try(s.switches.Netlink().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: nicName(nic)}}))
		up(s.switches, nicName(nic))
	}
	var addresses []string
	for i := range members + 1 {
		host := must(lab.NewNamespace())
		s.hosts = append(s.hosts, host)
		for nic := range nics {
			try(host.Connect(nicName(nic), s.switches, portName(i, nic)))
			try(s.switches.Netlink().LinkSetMaster(up(s.switches, portName(i, nic)), up(s.switches, nicName(nic))))
			try(host.Netlink().AddrAdd(up(host, nicName(nic)), must(netlink.ParseAddr(nicAddress(i, nic)+"/24"))))
		}
		s.shape(i, rate, rate)
		options := nodeproc.Options{Within: host.Do, Listeners: []nodeproc.Listener{arrived.Listen(func(a arrival) { s.arrivals <- a })}}
		s.nodes = append(s.nodes, must(nodeproc.Start(context.Background(), nodeConfig{i, size}, options)))
		addresses = append(addresses, s.nodes[i].Address)
	}
	call(s.nodes[0], startCommand, addresses[1:])
	return s
}

func up(n *lab.Namespace, name string) netlink.Link {
	link := must(n.Netlink().LinkByName(name))
	try(n.Netlink().LinkSetUp(link))
	return link
}

// shape sets what each NIC of a host sends and receives, with the bucket and the queue of a lab's rails.
func (s *site) shape(host int, send, receive uint64) {
	const bucket = 128 << 10
	limit := func(n *lab.Namespace, name string, rate uint64) {
		root := netlink.QdiscAttrs{LinkIndex: up(n, name).Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT}
		try(n.Netlink().QdiscReplace(&netlink.Tbf{QdiscAttrs: root, Rate: rate, Buffer: netlink.Xmittime(rate, bucket),
			Limit: bucket + uint32(rate/200)}))
	}
	for nic := range nics {
		limit(s.hosts[host], nicName(nic), send)
		limit(s.switches, portName(host, nic), receive)
	}
}

func (s *site) close() {
	for i, node := range s.nodes {
		node.Kill()
		try(s.hosts[i].Close())
	}
	try(s.switches.Close())
}

func call[In, Out any](p *nodeproc.Process, c nodeproc.Command[In, Out], argument In) Out {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return must(c.Call(ctx, p, argument))
}

// oneGet returns the time in which the last member gets all the data from the owner.
func (s *site) oneGet() time.Duration {
	return call(s.nodes[len(s.nodes)-1], getCommand, call(s.nodes[0], refCommand, nodeproc.None{}))
}

// broadcast returns the time until all members but the victim have a correct copy.
func (s *site) broadcast(c check, one time.Duration) (took time.Duration) {
	if c.fault != nil && c.after == 0 {
		c.fault(s, c.victim)
	}
	began := call(s.nodes[0], broadcastCommand, nodeproc.None{})
	if c.after > 0 {
		time.Sleep(time.Duration(c.after * float64(one)))
		c.fault(s, c.victim)
	}
	for waiting := len(s.nodes) - 1 - min(c.victim, 1); waiting > 0; {
		select {
		case a := <-s.arrivals:
			if !a.Correct {
				log.Fatalf("host %d has a wrong copy", a.Host)
			} else if a.Host != c.victim {
				took, waiting = max(took, a.At.Sub(began)), waiting-1
			}
		case <-time.After(patience):
			log.Fatalf("%d members have not got the broadcast", waiting)
		}
	}
	return took
}
