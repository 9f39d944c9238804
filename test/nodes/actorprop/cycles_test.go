package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

const (
	// smallBudget is each node's MaxMemory. The open Awaits of one seed keep up to twice as much.
	smallBudget = 2 << 20
	// cyclesEnd is the time in which all jobs must end, once no link is cut.
	cyclesEnd = 3 * time.Second
)

// TestAwaitCycles checks that jobs end although their Awaits wait for later messages to actors that have Awaits open.
func TestAwaitCycles(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range chosen.All() {
		hung := time.AfterFunc(2*time.Minute, func() { panic(fmt.Sprintf("VIOLATION: seed %d does not end", seed)) })
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { runCycles(t, seed) }) })
		hung.Stop()
	}
}

// cycles is one seed's run. Each job is a message that visits a list of stations. Each of these passes it on in an Await, which stays open
// until the next has finished. The last one may wait until all jobs have come that far.
type cycles struct {
	*trial
	stations []*actor.PID
	jobs     []*journey
	barrier  bool
	arrivals atomic.Int32
	complete chan struct{} // closed when all jobs are at their last station
}

// journey is a job, and does not change once it has begun. Its message begins with its number and its position in visits.
type journey struct {
	visits []visit
	size   int
}

type visit struct {
	station int
	by      string        // "call", "Node.Send" or "Send"
	done    chan struct{} // closed by the station's continuation
}

func runCycles(t *testing.T, seed uint64) {
	x := &cycles{trial: &trial{t: t, rng: rand.New(rand.NewPCG(seed, 77))}, complete: make(chan struct{})}
	x.delay, x.barrier = choose(x.trial, 200*time.Microsecond, 2*time.Millisecond), x.rng.IntN(3) == 0
	x.cluster = actorstest.New(t, nodes, actorstest.Links(x.delay, 0), actorstest.Configure(func(_ int, c *actors.Config) {
		c.MaxMessage, c.Window, c.MaxMemory, c.OutageLimit = maxMessage, window, smallBudget, outageLimit
	}))
	for i := range nodes {
		_, err := x.cluster.Node(i).Connect(t.Context(), x.cluster.Node((i+1)%nodes).Address())
		require.NoError(t, err)
	}
	x.plan()
	time.Sleep(time.Second)
	outage := choose(x.trial, 0, 300*time.Millisecond, time.Second)
	if outage > 0 {
		x.cluster.Separate(0, 1)
		time.AfterFunc(outage, x.cluster.Heal)
	}
	// The calls have no deadline, which would end a deadlock.
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(outage+cyclesEnd, cancel).Stop()
	var clients sync.WaitGroup
	var failed atomic.Int32
	for number, j := range x.jobs {
		from := x.cluster.Node((j.visits[0].station + 1 + x.rng.IntN(nodes-1)) % nodes).Node
		clients.Go(func() {
			if x.pass(ctx, from, number, 0) != nil {
				failed.Add(1)
			}
		})
	}
	clients.Wait()
	x.check(failed.Load() == 0, "%d of %d jobs have failed, or not ended %v after an outage of %v (stations: %d, barrier: %t)",
		failed.Load(), len(x.jobs), cyclesEnd, outage, len(x.stations), x.barrier)
	for _, pid := range x.stations {
		x.cluster.Node(0).System.Root.Stop(pid) // this ends the Awaits of a deadlock
	}
}

// plan spawns the stations, and generates the jobs. Station i is on node i modulo nodes.
func (x *cycles) plan() {
	for i := range choose(x.trial, 2, 2, 3, 9) {
		n := x.cluster.Node(i % nodes)
		props := choose(x.trial, actor.PropsFromFunc(x.station, x.mailbox()), router.NewRoundRobinPool(3, actor.WithFunc(x.station)))
		x.stations = append(x.stations, n.PID(n.System.Root.Spawn(props).Id))
	}
	ways := choose(x.trial, []string{"call"}, []string{"Node.Send"}, []string{"Send"}, []string{"call", "Node.Send", "Send"})
	sizes := choose(x.trial, []int{90 << 10}, []int{32 << 10}, []int{100, 8 << 10, 64 << 10})
	for load := choose(x.trial, smallBudget/4, smallBudget, 2*smallBudget); load > 0; {
		j := &journey{size: choose(x.trial, sizes...)}
		station := x.rng.IntN(len(x.stations))
		for range 1 + x.rng.IntN(3) {
			j.visits = append(j.visits, visit{station, choose(x.trial, ways...), make(chan struct{})})
			station = (station + 1) % len(x.stations)
		}
		x.jobs = append(x.jobs, j)
		load -= j.size
	}
}

// pass sends a job to one of its stations, and waits until that has finished it.
func (x *cycles) pass(ctx context.Context, from *actors.Node, number, position int) (err error) {
	j := x.jobs[number]
	v, message := j.visits[position], make([]byte, j.size)
	binary.BigEndian.PutUint16(message, uint16(number))
	message[2] = byte(position)
	switch to := x.stations[v.station]; v.by {
	case "call":
		_, err = from.Ask(ctx, to, message)
	case "Node.Send":
		err = from.Send(ctx, to, message)
	default:
		go from.ActorSystem().Root.Send(to, message) // ctx would not end its wait
	}
	if err != nil {
		return err
	}
	return awaitClose(ctx, v.done)
}

func awaitClose(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (x *cycles) station(c actor.Context) {
	message, ok := c.Message().([]byte)
	if !ok {
		return
	}
	number, position := int(binary.BigEndian.Uint16(message)), int(message[2])
	visits := x.jobs[number].visits
	actors.Await(c, func(ctx context.Context) (any, error) {
		switch {
		case position+1 < len(visits):
			return nil, x.pass(ctx, actors.NodeOf(c), number, position+1)
		case !x.barrier:
			return nil, nil
		case int(x.arrivals.Add(1)) == len(x.jobs):
			close(x.complete)
		}
		return nil, awaitClose(ctx, x.complete)
	}, func(_ any, err error) {
		if err == nil {
			close(visits[position].done)
		}
		if c.Sender() != nil {
			c.Respond(err)
		}
	})
}
