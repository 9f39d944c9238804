package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/group"
	"railyard/internal/support/bubble"
	"railyard/internal/support/figure"
	"railyard/rma"
)

// The lab has two NICs of 50 Mbit/s on each host. The floors of speedChecks are for labSize: a smaller broadcast takes a larger multiple.
const (
	labSize      = 64 << 20
	labRate      = 50_000_000 / 8
	labRoundTrip = 400 * time.Microsecond
)

// links are the conditions of a speed check. rate is that of each NIC, in bytes per second.
type links struct {
	size, rate int
	roundTrip  time.Duration
	nics       int
}

// speedCheck is one broadcast from node 0 to the others. The fault hits each victim after a share of the time of one get, and the time
// counts until the last of the other members has the version.
type speedCheck struct {
	name    string
	members int
	floor   float64
	fault   func(c *actorstest.Cluster, victim, members, rate int)
	after   float64
	victims []int
}

func slow(c *actorstest.Cluster, victim, _, rate int)         { c.Limit(victim, rate/10, rate/10) }
func crawl(c *actorstest.Cluster, victim, _, rate int)        { c.Limit(victim, rate/100, rate/100) }
func slowSender(c *actorstest.Cluster, victim, _, rate int)   { c.Limit(victim, rate/10, rate) }
func slowReceiver(c *actorstest.Cluster, victim, _, rate int) { c.Limit(victim, rate, rate/10) }
func oneRail(c *actorstest.Cluster, victim, _, _ int)         { c.Cut(victim, 1) }
func kill(c *actorstest.Cluster, victim, _, _ int)            { c.Kill(victim) }
func freeze(c *actorstest.Cluster, victim, _, _ int)          { c.Partition(victim) }

func isolate(c *actorstest.Cluster, victim, members, _ int) {
	for other := 1; other <= members; other++ {
		if other != victim {
			c.Separate(victim, other)
		}
	}
}

var speedChecks = []speedCheck{
	{"1", 1, 1.1, nil, 0, nil},
	{"2", 2, 1.5, nil, 0, nil},
	{"2-slow-first", 2, 1.8, slow, 0, []int{1}},
	{"2-slow-last", 2, 1.8, slow, 0, []int{2}},
	{"2-slow-sender", 2, 1.8, slowSender, 0, []int{1}},
	{"8", 8, 1.5, nil, 0, nil},
	{"8-slow", 8, 1.8, slow, 0, []int{4}},
	{"8-slow-first", 8, 1.8, slow, 0, []int{1}},
	{"8-slow-second", 8, 1.8, slow, 0, []int{2}},
	{"8-slow-last", 8, 1.8, slow, 0, []int{8}},
	{"8-slow-first-halfway", 8, 1.8, slow, 0.5, []int{3}},
	{"8-two-slow", 8, 1.8, slow, 0, []int{4, 5}},
	{"8-two-slow-first", 8, 1.8, slow, 0, []int{1, 2}},
	{"8-slow-receiver", 8, 1.8, slowReceiver, 0, []int{4}},
	{"8-slow-sender", 8, 1.8, slowSender, 0, []int{4}},
	{"8-slow-sender-first", 8, 1.8, slowSender, 0, []int{1}},
	{"8-slow-sender-seventh", 8, 1.8, slowSender, 0, []int{7}},
	{"8-two-slow-senders", 8, 1.8, slowSender, 0, []int{4, 8}},
	{"8-one-rail", 8, 1.8, oneRail, 0.2, []int{4}},
	{"8-killed", 8, 1.8, kill, 0.5, []int{4}},
	{"8-killed-first", 8, 1.8, kill, 0.5, []int{3}},
	{"8-frozen", 8, 1.8, freeze, 0.5, []int{4}},
	{"8-isolated", 8, 1.8, isolate, 0, []int{4}},
	{"100", 100, 2, nil, 0, nil},
	{"100-slow", 100, 2, slow, 0, []int{40}},
}

// checkSpeed runs the checks whose names match. Those of speedChecks run on the given links.
func checkSpeed(t *testing.T, names *regexp.Regexp, l links) {
	single := func(l links, checks ...speedCheck) {
		oneGet := sync.OnceValue(func() time.Duration { return l.oneGet(t) })
		for _, c := range checks {
			if names.MatchString(c.name) {
				checkTime(t, c.name, l.broadcast(t, c, oneGet(), 1, 0)[0], oneGet(), c.floor)
			}
		}
	}
	single(l, speedChecks...)
	single(links{l.size / 2, l.rate / 2, l.roundTrip, l.nics}, speedCheck{name: "8-slower-links", members: 8, floor: 1.7})
	checkCalls(t, names)
	for _, s := range seriesChecks(l.roundTrip) {
		if names.MatchString(s.name) {
			s.check(t)
		}
	}
}

// checkTime checks that a broadcast has taken at most floor times one get. The figure is the time itself, so that a report also shows
// what slows down both.
func checkTime(t *testing.T, name string, took, one time.Duration, floor float64) {
	f := figure.Figure{Name: name + ": ms", Value: took.Seconds() * 1e3, Limit: floor * one.Seconds() * 1e3}
	fmt.Printf("%-4s %-44s %.2f times %v (floor %.2f)\n", verdict(t, f), name, float64(took)/float64(one), one, floor)
}

// verdict fails the test if a figure misses its limit, and returns the word for that.
func verdict(t *testing.T, f figure.Figure) string {
	if f.Check() {
		return "ok"
	}
	t.Fail()
	return figure.Miss
}

// cluster returns limited nodes, and a Ref to the data on the first.
func (l links) cluster(t *testing.T, nodes int, kinds map[string]*actor.Props) (*actorstest.Cluster, rma.Ref) {
	c := actorstest.New(t, nodes, actorstest.Rails(l.nics), actorstest.Links(l.roundTrip/2, 0),
		actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.Kinds, cfg.Logger = kinds, zap.NewNop() }))
	for i := range nodes {
		c.Limit(i, l.rate, l.rate)
	}
	region, err := c.Node(0).Register(make([]byte, l.size), rma.RemoteRead)
	require.NoError(t, err)
	return c, c.Node(0).Ref(region)
}

// oneGet returns the time of one get of all the data, in a session that is up.
func (l links) oneGet(t *testing.T) (took time.Duration) {
	bubble.Test(t, func(t *testing.T) {
		c, ref := l.cluster(t, 2, nil)
		require.NoError(t, c.Node(1).Get(t.Context(), ref, 0, make([]byte, 1)))
		time.Sleep(time.Second)
		began := time.Now()
		require.NoError(t, c.Node(1).Get(t.Context(), ref, 0, make([]byte, l.size)))
		took = time.Since(began)
	})
	return took
}

// broadcast returns the time of each of several versions. The next begins when the pause has passed after the last.
func (l links) broadcast(t *testing.T, check speedCheck, one time.Duration, versions int, pause time.Duration) (took []time.Duration) {
	bubble.Test(t, func(t *testing.T) {
		healthy := make(chan uint64, versions*check.members)
		worker := group.NewStore(actors.PoolConfig{Limit: 2 * (l.size + 4096)}).Kind(actor.PropsFromFunc(func(c actor.Context) {
			if v, ok := c.Message().(*group.Version); ok && !slices.Contains(v.Message.([]byte), nodeNumber(actors.NodeOf(c))) {
				healthy <- v.Number
			}
		}))
		c, ref := l.cluster(t, check.members+1, map[string]*actor.Props{"worker": worker})
		cfg, victims := group.Config{Kind: "worker"}, []byte{0}
		for i := range check.members {
			cfg.Addresses = append(cfg.Addresses, c.Address(i+1, 0))
		}
		for _, victim := range check.victims {
			victims = append(victims, byte(victim))
		}
		g, err := group.Start(c.Node(0).Node, cfg)
		require.NoError(t, err)
		require.NoError(t, g.Wait(t.Context(), check.members))
		first := uint64(1)
		if l.nics > 2 { // so many rails take longer to connect than such a broadcast does
			meeting, err := ref.Slice(0, l.size/max(l.size/(4<<20), 1))
			require.NoError(t, err)
			require.NoError(t, g.Broadcast(t.Context(), everybody(check.members), meeting))
			first++
		}
		time.Sleep(time.Second)
		time.AfterFunc(time.Duration(check.after*float64(one)), func() {
			for _, victim := range check.victims {
				check.fault(c, victim, check.members, l.rate)
			}
		})
		synctest.Wait()
		for version := range uint64(versions) {
			ctx, cancel := context.WithTimeout(t.Context(), 20*one+10*time.Second)
			began := time.Now()
			go g.Broadcast(ctx, victims, ref) //nolint:errcheck // the members report when they have it
			for missing := check.members - len(check.victims); missing > 0 && ctx.Err() == nil; {
				select {
				case number := <-healthy:
					missing -= int(number / (first + version))
				case <-ctx.Done():
				}
			}
			took = append(took, time.Since(began))
			time.Sleep(l.roundTrip) // for the last answer
			cancel()
			time.Sleep(pause)
		}
		c.Heal()
	})
	return took
}

// everybody returns the message of a version that no member reports.
func everybody(members int) (victims []byte) {
	for node := range members + 1 {
		victims = append(victims, byte(node))
	}
	return victims
}
