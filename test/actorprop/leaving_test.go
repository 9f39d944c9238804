package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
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
