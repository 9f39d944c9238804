package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/snapshot"
)

// shutDownUnderLoad shuts a node down while the others call it. Each call must be answered or not run, and Shutdown must not dawdle.
func (x *trial) shutDownUnderLoad() {
	at, work := x.node(), choose(x, 0, time.Millisecond, 20*time.Millisecond)
	serve := x.handling(func(c actor.Context, request []byte) bool {
		time.Sleep(work)
		c.Respond(request)
		return true
	})
	later := x.handling(func(c actor.Context, request []byte) bool {
		sleep := func(context.Context) ([]byte, error) { time.Sleep(work); return request, nil }
		actors.Await(c, sleep, func(reply []byte, _ error) { c.Respond(reply) })
		return true
	})
	id := at.System.Root.Spawn(actor.PropsFromFunc(choose(x, serve, later), x.mailbox())).Id
	var calls sync.WaitGroup
	var probes []*probe
	var began, ended time.Time
	const count = 24
	for i, begin := 0, x.rng.IntN(count); i < count; i++ {
		if i == begin {
			began = time.Now()
			calls.Go(func() {
				require.NoError(x.t, at.Shutdown(context.Background()))
				ended = time.Now()
			})
		}
		calls.Add(1)
		probes = append(probes, x.call(x.cluster.Node((at.Index+1+i%2)%nodes), at.PID(id), calls.Done))
		time.Sleep(time.Duration(x.rng.Int64N(int64(x.delay))))
	}
	settled := time.Now()
	calls.Wait()
	x.locked(func() {
		for _, p := range probes {
			class := classOf(p.err)
			x.check(class == "answered" && p.runs == 1 || class == "did not run" && p.runs == 0,
				"a call to a node that shuts down ran %d times, and ended with: %v", p.runs, p.err)
			x.check(!errors.Is(p.err, actor.ErrDeadLetter) || p.sent.Sub(began) <= 2*x.delay,
				"a call was sent %v after its target's node had announced its shutdown", p.sent.Sub(began))
			settled = latest(settled, p.handled.Add(work))
		}
		x.check(ended.Sub(settled) <= 10*x.delay+10*time.Millisecond, "Shutdown returned %v after its last request", ended.Sub(settled))
	})
}

// writers is the kind of actor that shutDownAmongAwaits spawns. Its props depend on the seed.
const writers = "writer"

// writer returns an actor that serves each message in a chain of Awaits, and answers a call before the last of them.
func (x *trial) writer() *actor.Props {
	busy, work, steps := choose(x, 0, 3*time.Millisecond), choose(x, time.Millisecond, 300*time.Millisecond), 1+x.rng.IntN(3)
	var write func(c actor.Context, left int)
	write = func(c actor.Context, left int) {
		if left == 1 && c.Sender() != nil {
			c.Respond([]byte("accepted"))
		}
		if left == 0 {
			x.locked(func() { x.written, x.lastWrite = x.written+1, time.Now() })
			return
		}
		actors.Await(c, func(context.Context) (any, error) { time.Sleep(work); return nil, nil }, func(any, error) { write(c, left-1) })
	}
	return actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started: // Shutdown must not wait for this one
			actors.Await(c, func(ctx context.Context) (any, error) { return nil, awaitClose(ctx, x.t.Context().Done()) }, func(any, error) {})
		case []byte:
			x.locked(func() { x.begun++ })
			time.Sleep(busy)
			write(c, steps)
		}
	}, x.mailbox())
}

// shutDownAmongAwaits shuts down the node of a spawned writer, to which messages keep coming. That must finish each job that it has begun.
func (x *trial) shutDownAmongAwaits() {
	at := x.node()
	from := x.cluster.Node((at.Index + 1) % nodes)
	pid, err := from.Spawn(x.within(time.Second), at.Address(), writers)
	require.NoError(x.t, err)
	send := func() { from.System.Root.Send(pid, []byte("record")) }
	if x.rng.IntN(3) == 0 {
		send = func() { from.System.Root.RequestFuture(pid, []byte("record"), time.Minute) }
	}
	early, late, pause := 1+x.rng.IntN(20), choose(x, 0, 20), choose(x, x.delay, 50*time.Millisecond)
	for range early {
		send()
	}
	time.Sleep(2 * x.delay)
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		for range late {
			time.Sleep(pause)
			send()
		}
	})
	before := at.Snapshot().Actors.Lost[snapshot.LostNoActor]
	err = at.Shutdown(context.Background())
	lost := int(at.Snapshot().Actors.Lost[snapshot.LostNoActor] - before) // late jobs that found the writer stopped
	if lost == 0 {
		require.NoError(x.t, err)
	} else {
		require.ErrorContains(x.t, err, fmt.Sprintf("lost during the shutdown: %d,", lost))
	}
	x.locked(func() {
		x.check(x.begun+lost <= early+late, "of %d jobs, %d began, and %d were lost", early+late, x.begun, lost)
		x.check(x.begun >= early && x.written == x.begun, "%d jobs arrived before Shutdown, %d began, and %d ended", early, x.begun, x.written)
		x.check(time.Since(x.lastWrite) <= 10*x.delay+10*time.Millisecond, "Shutdown returned %v after the last job", time.Since(x.lastWrite))
	})
}
