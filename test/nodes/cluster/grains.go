package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

// The grains are counters, numbered from 0. One calls only those with higher numbers, so there is no cycle.
const (
	kind = "counter"
	// Those below leaves may call others. The last of the ordinary ones is the hub, to which many report.
	leaves = 12
	hub    = 23
	// Nobody calls these but the history itself: one blocks for slowTime, and one waits as long in an Await.
	slowBlocking = hub + 1
	slowAwaiting = hub + 2
	// kept gets no call at all. Every node keeps it running.
	kept   = hub + 3
	grains = hub + 1

	writeTime = 10 * time.Millisecond
	awaitTime = 100 * time.Millisecond
	slowTime  = 5 * time.Second
	idleTime  = time.Second
	// Outside of planned changes, a grain needs less than the second that the guarantee allows it to stop without a quorum.
	stopTime   = 700 * time.Millisecond
	reportTime = 200 * time.Millisecond
)

var errStale = errors.New("another activation has written the counter")

// habits are what the grains and the subscribers of one run do, beyond counting. Each run has some of them.
type habits struct {
	nest, await, idle, report, slow, producerPanics, cleanUpPanics, generatedClients, subscribers bool
}

func newHabits(r *rand.Rand) habits {
	often := func() bool { return r.IntN(3) > 0 }
	rarely := func() bool { return r.IntN(3) == 0 }
	return habits{nest: often(), await: often(), idle: often(), report: often(), slow: often(),
		producerPanics: rarely(), cleanUpPanics: rarely(), generatedClients: rarely(), subscribers: rarely()}
}

// counter loads its value once, and confirms an increment after the store has taken it.
type counter struct {
	*world
	member *member
	number int
	value  int
}

// keyOf spreads the keys, which protoactor's hash does not do for those that differ only at the end.
func keyOf(i int) string { return strconv.FormatUint(uint64(i+1)*0x9e3779b97f4a7c15>>40, 36) }

func (w *world) produce(m *member) actor.Actor {
	if w.producerPanics && rand.IntN(10) == 0 {
		panic("the database is away")
	}
	return &counter{world: w, member: m}
}

func (g *counter) awaits() bool {
	return g.number == slowAwaiting || g.await && g.number%2 == 1 && g.number < hub
}

// Receive implements actor.Actor.
func (g *counter) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		for keyOf(g.number) != m.Identity.GetIdentity() {
			g.number++
		}
		g.begin(c)
	case *actor.ReceiveTimeout:
		c.Poison(c.Self())
	case *actor.Stopping:
		g.finish()
		g.mayPanic()
	case *actor.Restarting:
		g.deactivate(g)
	case *actor.Stopped:
		g.deactivate(g)
		g.mayPanic()
	case []byte:
		if g.awaits() {
			g.addLater(c)
		} else {
			g.add(c)
		}
	}
}

func (g *counter) begin(c actor.Context) {
	g.value = g.activate(g)
	if g.idle && g.number%3 == 0 && g.number < hub && !g.awaits() {
		c.SetReceiveTimeout(idleTime)
	}
	if g.number == kept { // a timer that lasts as long as the activation
		actors.Await(c, func(ctx context.Context) (bool, error) {
			select {
			case <-ctx.Done():
			case <-g.over: // a killed activation never ends
			}
			return true, nil
		}, func(bool, error) {})
	}
}

func (g *counter) finish() {
	switch {
	case g.number >= leaves && g.number < hub && g.number%4 < 2:
		time.Sleep(stopTime)
	case g.report && g.number < leaves && g.number%4 < 2:
		limit := reportTime
		if g.isPlanned() {
			limit = callLimit
		}
		g.nested(context.Background(), hub, limit)
	}
}

func (g *counter) mayPanic() {
	if g.cleanUpPanics && rand.IntN(5) == 0 {
		panic("close of a closed channel")
	}
}

// nested makes a call from inside the grain.
func (g *counter) nested(ctx context.Context, number int, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = g.call(ctx, g.member, number, limit == callLimit) // call judges the result
}

// passOn calls the next grain of a chain, or the hub.
func (g *counter) passOn(ctx context.Context) {
	switch {
	case !g.nest || g.number >= leaves:
	case g.number%3 == 0:
		g.nested(ctx, hub, callLimit)
	default:
		g.nested(ctx, g.number+7, callLimit)
	}
}

// add blocks. It calls others only while changes are planned, since a fault could make it miss the time to stop.
func (g *counter) add(c actor.Context) {
	time.Sleep(writeTime)
	if g.number == slowBlocking {
		time.Sleep(slowTime)
	}
	if g.isPlanned() {
		g.passOn(context.Background())
	}
	if !g.save(g) {
		c.Respond(errStale)
		c.Stop(c.Self())
		return
	}
	g.value++
	c.Respond(strconv.AppendInt(nil, int64(g.value), 10))
}

// addLater waits for the store in an Await. A write that has begun cannot be taken back.
func (g *counter) addLater(c actor.Context) {
	g.beginWrite(g)
	actors.Await(c, func(ctx context.Context) (int, error) {
		g.passOn(ctx)
		time.Sleep(awaitTime)
		if g.number == slowAwaiting {
			time.Sleep(slowTime)
		}
		return g.endWrite(g), nil
	}, func(value int, _ error) { c.Respond(strconv.AppendInt(nil, int64(value), 10)) })
}
