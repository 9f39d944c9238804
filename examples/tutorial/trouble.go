package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/supervision"
)

// talk greets until ctx ends, and gives the number of answers, and the longest wait for one.
func talk(ctx context.Context, from host, greeter *actor.PID) (answers int, longest time.Duration, err error) {
	for ctx.Err() == nil {
		began := time.Now()
		if _, err := greet(from, greeter, "Ada"); err != nil {
			return answers, longest, err
		}
		answers, longest = answers+1, max(longest, time.Since(began))
	}
	return answers, longest, nil
}

// await gives the next event of a kind.
func await(ctx context.Context, events <-chan rail.Event, kind rail.EventKind) (rail.Event, error) {
	for e := range events { // closed when ctx ends
		if e.Kind == kind {
			return e, nil
		}
	}
	return rail.Event{}, fmt.Errorf("waiting for %v: %w", kind, ctx.Err())
}

// calm is the usual policy, but that a rail which was lost is left alone for half a second.
func calm() supervision.Policy {
	usual, err := supervision.Default(supervision.DefaultConfig{}, rand.NewPCG(rand.Uint64(), rand.Uint64()))
	if err != nil {
		panic(err) // only settings can be wrong, and there are none
	}
	return supervision.PolicyFunc(func(h supervision.History, f supervision.Failure, now time.Duration) supervision.Directive {
		d := usual.Decide(h, f, now)
		if d.Action == supervision.Restart {
			d.Delay = max(d.Delay, 500*time.Millisecond)
		}
		return d
	})
}

// trouble is the chapter of that name: the cable is cut and mended while client talks to server.
type trouble struct {
	out            io.Writer
	server, client host
	events         <-chan rail.Event // of the client
	wire           *faultproxy.Proxy
}

func (t *trouble) happens(ctx context.Context) error {
	for range 2 {
		if _, err := await(ctx, t.events, rail.RailUp); err != nil {
			return err
		}
	}
	talking, stop := context.WithCancel(ctx)
	said := make(chan error, 1)
	go func() {
		answers, longest, err := talk(talking, t.client, actor.NewPID(t.server.node.Address(), "greeter"))
		if err == nil {
			_, err = fmt.Fprintf(t.out, "meanwhile: %d questions, as many answers, the slowest after %v\n", answers,
				longest.Round(time.Millisecond))
		}
		said <- err
	}()
	lost, away, err := t.cutAndMend(ctx)
	if err == nil {
		fmt.Fprintf(t.out, "rail %d is down: %v\nrail %d is back after %v\n", lost.Rail, lost.Cause, lost.Rail,
			away.Round(time.Millisecond))
	}
	stop()
	return errors.Join(err, <-said)
}

// cutAndMend gives what was said of the rail that was lost, and how long it was away.
func (t *trouble) cutAndMend(ctx context.Context) (lost rail.Event, away time.Duration, err error) {
	t.wire.Cut(faultproxy.Reset)
	if lost, err = await(ctx, t.events, rail.RailDown); err != nil {
		return lost, 0, err
	}
	t.wire.Heal()
	back, err := await(ctx, t.events, rail.RailRejoined)
	return lost, back.Outage, err
}
