package grain_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

var shedSeeds = flag.Int("shed-seeds", 1, "seeds of TestSheddingUnderFaults")

// overload is a cluster whose grains shed calls, as does the actor "hot" of each node. Nodes 0 and 1 call, and node 2 comes and goes.
type overload struct {
	*actorstest.Cluster
	t        *testing.T
	clusters [3]*cluster.Cluster

	mu sync.Mutex
	// Owner of the rest: mu.
	runs    map[string]int   // by call
	results map[string]error // by call
	notes   map[string]int   // one-way messages that have arrived, by sender and receiver
}

func newOverload(t *testing.T) *overload {
	o := &overload{t: t, runs: map[string]int{}, results: map[string]error{}, notes: map[string]int{}}
	o.Cluster = actorstest.New(t, 3, actorstest.Links(200*time.Microsecond, 0), actorstest.Setup(func(n *actorstest.Node) {
		props := actor.PropsFromFunc(o.receive, actors.ShedAfter(50*time.Millisecond))
		if n.Index == 1 {
			props.Configure(actor.WithMailbox(actors.Mailbox()))
		}
		_, err := n.System.Root.SpawnNamed(props, "hot")
		require.NoError(t, err)
		provider, err := membership.New(n.Node, membership.Config{Seeds: discovery.Static("node0-rail0:7400"), Quorum: 2})
		require.NoError(t, err)
		kinds := cluster.WithKinds(cluster.NewKind("hot", props))
		o.clusters[n.Index] = cluster.New(n.System, cluster.Configure("test", provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node), kinds))
		o.clusters[n.Index].StartMember()
	}))
	time.Sleep(5 * time.Second)
	return o
}

// receive takes "note PAIR NUMBER", "sleep", and calls whose names may begin with "panic".
func (o *overload) receive(c actor.Context) {
	request, ok := c.Message().([]byte)
	if !ok {
		return
	}
	o.mu.Lock()
	words := strings.Fields(string(request))
	if words[0] == "note" {
		assert.Equal(o.t, strconv.Itoa(o.notes[words[1]]), words[2], "the order of %s", words[1])
		o.notes[words[1]]++
	} else {
		o.runs[string(request)]++
	}
	o.mu.Unlock()
	switch words[0] {
	case "note":
	case "sleep":
		time.Sleep(time.Second)
	case "panic":
		panic("as requested")
	default:
		time.Sleep(40 * time.Millisecond)
		c.Respond(request)
	}
}

// call asks the actor "hot" of node 0 or 1, or the grain with any other number.
func (o *overload) call(ctx context.Context, from, to int, name string) (err error) {
	if to < 2 {
		_, err = o.Node(from).Ask(ctx, o.Node(to).PID("hot"), []byte(name))
	} else {
		_, err = grain.Ask[[]byte](ctx, o.Node(from).Node, o.clusters[from], strconv.Itoa(to), "hot", []byte(name))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.results[name] = err
	return err
}

func TestAskReturnsARefusalAndKeepsThePID(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOverload(t)
		for from := range 2 {
			require.NoError(t, o.call(t.Context(), from, 2, "first"))
			pid, _ := o.clusters[from].PidCache.Get("2", "hot")
			require.NotNil(t, pid)
			o.Node(from).System.Root.Send(pid, []byte("sleep"))
			require.ErrorIs(t, o.call(t.Context(), from, 2, "late"), actors.ErrOverloaded)
			kept, _ := o.clusters[from].PidCache.Get("2", "hot")
			require.Same(t, pid, kept)
			if pid.Address != o.Node(from).Address() {
				o.Node(from).System.Root.Send(pid, []byte("sleep"))
				_, err := o.clusters[from].Request("2", "hot", []byte("late"))
				require.ErrorIs(t, err, actors.ErrOverloaded, "protoactor's own Request does not retry either")
			}
		}
		require.Zero(t, o.runs["late"])
	})
}

func TestSheddingUnderFaults(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range *shedSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOverload(t)
				var load sync.WaitGroup
				var sent map[string]int
				load.Go(func() { sent = o.offer(rand.New(rand.NewPCG(uint64(seed), 1))) })
				o.disturb(rand.New(rand.NewPCG(uint64(seed), 2)))
				load.Wait()
				time.Sleep(3 * time.Second)
				o.judge(sent)
			})
		})
	}
}

// offer makes about twice the calls that eight actors can answer, for 5 s. It returns the counts of the one-way messages between them.
func (o *overload) offer(r *rand.Rand) map[string]int {
	var calls sync.WaitGroup
	defer calls.Wait()
	sent := make(map[string]int)
	for i := range 2500 {
		time.Sleep(time.Duration(r.ExpFloat64() * float64(2*time.Millisecond)))
		from, to, kind := r.IntN(2), r.IntN(8), "call"
		ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
		switch dice := r.IntN(100); {
		case i%300 == 299: // too few for a supervisor to stop an actor
			kind = "panic"
		case dice < 20:
			cancel()
			pair := fmt.Sprint(from, ">", to%2)
			o.Node(from).System.Root.Send(o.Node(to%2).PID("hot"), fmt.Append(nil, "note ", pair, " ", sent[pair]))
			sent[pair]++
			continue
		case dice < 30:
			kind = "cancel"
			time.AfterFunc(time.Duration(r.IntN(100))*time.Millisecond, cancel)
		}
		calls.Go(func() {
			defer cancel()
			_ = o.call(ctx, from, to, fmt.Sprint(kind, " ", i))
		})
	}
	return sent
}

// disturb cuts rails, and moves grains off node 2 and back.
func (o *overload) disturb(r *rand.Rand) {
	pause := func() { time.Sleep(time.Duration(r.IntN(800)) * time.Millisecond) }
	for range 2 {
		pause()
		o.Cut(r.IntN(3), 1)
		pause()
		o.clusters[2].Shutdown(true)
		require.NoError(o.t, o.Stop(2))
		o.Heal()
		pause()
		o.Restart(2)
		pause()
	}
}

func (o *overload) judge(sent map[string]int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	answered, refused := 0, 0
	for name, err := range o.results {
		switch runs := o.runs[name]; {
		case err == nil:
			answered++
			assert.Equal(o.t, 1, runs, name)
		case errors.Is(err, actors.ErrOverloaded):
			refused++
			assert.NotErrorIs(o.t, err, rma.ErrOutcomeUnknown, name)
			assert.Zero(o.t, runs, name)
		case strings.HasPrefix(name, "cancel") && errors.Is(err, context.Canceled):
			assert.True(o.t, runs == 0 || runs == 1 && errors.Is(err, rma.ErrOutcomeUnknown), "%s ran %d times: %v", name, runs, err)
		default:
			assert.True(o.t, strings.HasPrefix(name, "panic") && runs == 1, "%s ran %d times: %v", name, runs, err)
		}
	}
	o.t.Logf("%d calls: %d answered, %d refused", len(o.results), answered, refused)
	assert.Greater(o.t, min(answered, refused), 100)
	assert.Equal(o.t, sent, o.notes)
	for i := range 3 {
		assert.Empty(o.t, o.Node(i).Snapshot().Actors.Backlogs)
	}
	o.judgeCredit()
}

// judgeCredit stops the cluster, whose gossip always holds some credit.
func (o *overload) judgeCredit() {
	for _, c := range o.clusters {
		c.Shutdown(true)
	}
	time.Sleep(3 * time.Second)
	require.NotEmpty(o.t, o.Node(0).Flow())
	for i := range 3 {
		for _, f := range o.Node(i).Flow() {
			assert.Zero(o.t, f.Unprocessed, "at node %d: %+v", i, f)
			assert.Less(o.t, f.Out.UnderWay, uint64(2000), "only the credit of the last few messages is not reported yet")
		}
	}
}
