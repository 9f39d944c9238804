package world

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/nodes/releases/internal/history"
)

// worker is the actor of a target that is Spawned. The first of its flows starts it.
type worker struct {
	claimed atomic.Bool
	running chan struct{} // closed once pid is set; a wait for a mutex would stop virtual time
	pid     *actor.PID
}

// kinds returns the props of the targets that peers spawn on a process, and of those that are members of groups.
func (p *process) kinds() (plain, members map[string]*actor.Props) {
	plain = make(map[string]*actor.Props)
	members = make(map[string]*actor.Props)
	for i := range p.w.Targets {
		t := &p.w.Targets[i]
		if t.Node != p.index || !t.Spawned {
			continue
		}
		kinds := plain
		if t.Member {
			kinds = members
		}
		kinds[p.w.actorName(i, 0)] = actor.PropsFromFunc(func(c actor.Context) { p.receive(c, t) })
	}
	return plain, members
}

// spawnWorker returns once the flow's target runs.
func (s *sender) spawnWorker() {
	start := s.Spawn
	if s.w.Targets[s.To].Member {
		start = s.StartMember
	}
	w := &s.w.workers[s.To]
	if !w.claimed.Swap(true) {
		var err error
		w.pid, err = start(context.Background(), s.address, s.w.actorName(s.To, 0))
		if err != nil {
			panic(fmt.Errorf("flow %d could not spawn its worker: %w", s.flow, err))
		}
		close(w.running)
	}
	<-w.running
	s.worker = w.pid
}

// pidOf returns where a message goes.
func (s *sender) pidOf(m *history.Message) *actor.PID {
	if s.worker != nil {
		return s.worker
	}
	return actor.NewPID(s.w.actorAddress(m.To), m.Actor)
}
