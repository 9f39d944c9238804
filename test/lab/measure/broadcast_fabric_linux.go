package main

import (
	"fmt"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	nics    = 2
	nicRate = 50_000_000 / 8 // bytes per second
)

// fabric has a node on each host. Host 0 owns the group, and the others have its members.
type fabric struct {
	*lab.Fabric
	nodes    processes
	arrivals chan arrival
}

func newFabric(members int) *fabric { return newFabricOf(members, nicRate) }

func newFabricOf(members int, rate uint64) *fabric {
	return &fabric{Fabric: must(lab.NewFabric(members+1, nics, rate)), arrivals: make(chan arrival, members)}
}

// startGroup starts a node on each host, and waits until the group is complete.
func (s *fabric) startGroup(size int) {
	var addresses []string
	for i, host := range s.Hosts {
		config := nodeConfig{Broadcast: &broadcastRole{Host: i, Size: size}}
		for nic := range nics {
			config.Rails = append(config.Rails, fmt.Sprint(lab.FabricAddress(i, nic), ":", port))
		}
		listener := arrived.Listen(func(a arrival) { s.arrivals <- a })
		p := s.nodes.start(config, nodeproc.Options{Within: host.Do, Listeners: []nodeproc.Listener{listener}})
		addresses = append(addresses, p.Address)
	}
	call(s.nodes[0], startCommand, addresses[1:])
}

func (s *fabric) close() {
	s.nodes.kill()
	try(s.Close())
}
