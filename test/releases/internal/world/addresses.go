package world

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/releases/internal/history"
	"railyard/test/releases/internal/network"
)

// role is which addresses a process has.
type role int

const (
	// primary has the node's own addresses, and its service address if it has one.
	primary role = iota
	// successor has the service address of a node, and the own addresses of another host.
	successor
	// standby has the own addresses of a node whose service address has passed to a successor.
	standby
)

// addresses returns where a process listens. The first is its own.
func (w *world) addresses(node int, r role) (list []string) {
	first := 0
	if r == successor {
		first = w.Rails + 1
	}
	for rail := range w.Rails {
		list = append(list, network.Address(node, first+rail))
	}
	if w.Nodes[node].Service && r != standby {
		list = append(list, w.actorAddress(node))
	}
	return list
}

// actorAddress returns the address in the PIDs that senders make for a node's actors.
func (w *world) actorAddress(node int) string {
	if w.Nodes[node].Service {
		return network.Address(node, w.Rails)
	}
	return network.Address(node, 0)
}

// kinds returns the props of the targets that peers spawn on a process.
func (p *process) kinds() map[string]*actor.Props {
	kinds := make(map[string]*actor.Props)
	for i := range p.w.Targets {
		if t := &p.w.Targets[i]; t.Node == p.index && t.Spawned {
			kinds[p.w.actorName(i, 0)] = actor.PropsFromFunc(func(c actor.Context) { p.receive(c, t) })
		}
	}
	return kinds
}

// spawnWorker spawns the flow's target.
func (s *sender) spawnWorker() {
	worker, err := s.Spawn(context.Background(), s.address, s.w.actorName(s.To, 0))
	if err != nil {
		panic(fmt.Errorf("flow %d could not spawn its worker: %w", s.flow, err))
	}
	s.worker = worker
}

// pidOf returns where a message goes.
func (s *sender) pidOf(m *history.Message) *actor.PID {
	if s.worker != nil {
		return s.worker
	}
	return actor.NewPID(s.w.actorAddress(m.To), m.Actor)
}
