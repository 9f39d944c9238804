package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

// With --actors, the peer with the number feeder sends to an actor that is stuck. Its name and another's panic must stay text on the page.
const (
	stuckActor = "ledger<img src=x>"
	feeder     = 123
)

func stuck(c actor.Context) {
	if _, ok := c.Message().([]byte); ok {
		select {}
	}
}

// spawnActors starts that many idle actors, a stuck one, and one that panics.
func spawnActors(system *actor.ActorSystem, count int) error {
	if count == 0 {
		return nil
	}
	idle := actor.PropsFromFunc(func(actor.Context) {})
	for i := range count {
		if _, err := system.Root.SpawnNamed(idle, fmt.Sprint("account-", i)); err != nil {
			return err
		}
	}
	system.Root.Send(system.Root.SpawnPrefix(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(int); ok {
			panic("<script>alert(1)</script>")
		}
	}), "parser"), 1)
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(stuck), stuckActor)
	return err
}

// overload has an actor refuse a call.
func overload(node *actors.Node, system *actor.ActorSystem) error {
	slow := func(c actor.Context) {
		if d, ok := c.Message().(time.Duration); ok {
			time.Sleep(d)
		}
	}
	pid := system.Root.SpawnPrefix(actor.PropsFromFunc(slow, actors.ShedAfter(time.Nanosecond)), "prices<img src=x>")
	system.Root.Send(pid, time.Millisecond)
	if _, err := node.Ask(context.Background(), pid, 1); !errors.Is(err, actors.ErrOverloaded) {
		return fmt.Errorf("the call was not refused: %w", err)
	}
	return nil
}

// feed has peer i send to its share of the actors.
func feed(system *actor.ActorSystem, c peersConfig, i int) error {
	for k := i; k < c.Actors; k += c.Peers {
		system.Root.Send(actor.NewPID(c.Target, fmt.Sprint("account-", k)), []byte{1})
	}
	if c.Actors == 0 || i != feeder {
		return nil
	}
	for range 100 {
		system.Root.Send(actor.NewPID(c.Target, stuckActor), make([]byte, 100_000))
	}
	system.Root.Send(actor.NewPID(c.Target, "absent"), []byte{1})
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(stuck), "quotes")
	return err
}

// callPeer makes a call to the feeder that never ends.
func callPeer(node *actors.Node, count int) {
	for _, e := range node.Snapshot().Endpoints {
		if count > 0 && e.Name == fmt.Sprintf("peer-%03d", feeder) {
			go func() { _, _ = node.Ask(context.Background(), actor.NewPID(e.Peer, "quotes"), []byte{1}) }()
		}
	}
}
