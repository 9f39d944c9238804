package actorstest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/wire"
)

// runsNetwork reports whether the id is that of one of the actors behind a node's NICs, endpoints and rails. Shutdown needs them.
func runsNetwork(id string) bool {
	return strings.HasPrefix(id, wire.ReservedPrefix) || strings.HasPrefix(id, "railyard-devices-$")
}

// stop shuts the node down, stops its actors, and then unmaps its memory. It waits for that until limit.
func (n *Node) stop(limit time.Duration) error {
	ctx, done := context.WithTimeout(context.Background(), limit)
	defer done()
	if n.ended.Swap(true) {
		return n.Shutdown(ctx)
	}
	unmap, stopped := nodeapi.Of(n.System).KeepMemory(), make(chan error, 1)
	defer n.stopSystem()
	err := n.Shutdown(ctx)
	protoactor.StopActors(n.System, func() { stopped <- unmap() })
	select {
	case errUnmap := <-stopped:
		return errors.Join(err, errUnmap)
	case <-ctx.Done():
		return errors.Join(err, fmt.Errorf("actorstest: actors of node %d are still running: %w", n.Index, ctx.Err()))
	}
}

// kill ends the node without running any of its actors again. Its memory stays mapped, for the handlers that are running. The error
// names the actors that could not be silenced.
func (n *Node) kill() (err error) {
	if n.ended.Swap(true) {
		n.host.crash()
		return nil
	}
	var frozen []*actor.ActorProcess
	for id, p := range protoactor.Actors(n.System) {
		switch {
		case runsNetwork(id):
		case freeze(p):
			frozen = append(frozen, p)
		default:
			err = errors.Join(err, fmt.Errorf("actorstest: cannot kill actor %q: its mailbox has no actor.MessageInvoker field", id))
		}
	}
	n.host.crash()
	nodeapi.Of(n.System).KeepMemory()
	for _, p := range frozen { // after the crash, so that no peer hears of it
		local.AbandonTurns(p)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.Shutdown(ctx) // it reports that work was cut short, which is the point
	n.stopSystem()
	return err
}

// freeze silences an actor, and reports whether that is possible. One that is being spawned needs a moment. In virtual time, the first
// pause lets its spawner finish, however busy the machine is.
func freeze(p *actor.ActorProcess) bool {
	for pause := time.Nanosecond; pause < 2*time.Second; pause *= 2 {
		if local.Freeze(p) {
			return true
		}
		time.Sleep(pause)
	}
	return false
}

// cleanUp ends the node at the end of the test. Unlike kill, it lets the actors release what they own.
func (n *Node) cleanUp() {
	n.host.crash()
	_ = n.stop(0) // as in kill
}

func (n *Node) stopSystem() {
	if !n.System.IsStopped() { // protoactor's cluster stops it too
		n.System.Shutdown()
	}
}

// loaded is a real time, because packages are initialized outside synctest.
var loaded = time.Now()

// settle outlasts the goroutines that stopped actors leave behind. Synctest fails a test that ends before them, and protoactor's cluster
// has some that sleep for a minute.
func settle() {
	if virtual := time.Now().Year() < loaded.Year(); virtual { // synctest's clock starts in 2000
		time.Sleep(2 * time.Minute)
	} else {
		time.Sleep(20 * time.Millisecond)
	}
}
