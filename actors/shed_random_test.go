package actors_test

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

var shedSeeds = flag.Uint64("shed.seeds", 8, "how many seeds TestRandomCallsToActorsThatShed tries, from RAILYARD_SEED on")

// order is a request that takes as long to decode as JSON does. Its first four bytes are its number, which is 0 for a filler.
type order []byte

func (order) Name() string                 { return "order" }
func (order) Encode(m any) ([]byte, error) { return m.(order), nil }

func (order) TypeName(m any) string {
	if _, ok := m.(order); ok {
		return "order"
	}
	return ""
}

func (order) Decode(_ string, payload []byte) (any, error) {
	time.Sleep(25 * time.Duration(len(payload)))
	return order(slices.Clone(payload)), nil
}

func isOrder(c actor.Context) bool {
	o, ok := c.Message().(order)
	return ok && binary.BigEndian.Uint32(o) != 0
}

// stage is an actor or router between a caller and its workers.
type stage string

const (
	forwards     stage = "forwards"
	answersFirst stage = "answers first"
	answersAfter stage = "answers after it has forwarded"
	answersLate  stage = "answers later, from a goroutine"
	routes       stage = "routes"
	broadcasts   stage = "broadcasts" // also to an idle actor, which answers
)

func (s stage) answers() bool { return s != forwards && s != routes }

const stallTime = 3 * time.Second

// episode is one call, with actors of its own.
type episode struct {
	nodes   *actorstest.Cluster
	caller  int
	future  bool
	size    int
	filler  bool // a large one-way message precedes the call
	stages  []stage
	places  []int // the nodes of the stages, and then of the worker
	start   time.Duration
	stalled bool
	late    time.Duration // when answersLate does

	worked, touched atomic.Int64 // by the worker, and by any actor
}

func newEpisode(nodes *actorstest.Cluster, r *rand.Rand) *episode {
	e := &episode{nodes: nodes, caller: r.IntN(3), future: r.IntN(3) == 0, size: 4, filler: r.IntN(8) == 0, stalled: r.IntN(3) > 0}
	if r.IntN(6) == 0 {
		e.size = 400 << 10
	}
	if r.IntN(3) == 0 {
		e.start = 4 * shedLimit
	}
	e.late = time.Duration(r.Int64N(int64(2 * shedLimit)))
	if r.IntN(2) == 0 { // about the time of the refusal
		e.late = stallTime + e.start - time.Duration(r.Int64N(int64(20*time.Millisecond)))
	}
	all := []stage{forwards, forwards, answersFirst, answersAfter, answersLate, routes, routes, broadcasts}
	for range r.IntN(3) {
		e.stages = append(e.stages, all[r.IntN(len(all))])
	}
	for range len(e.stages) + 1 {
		e.places = append(e.places, r.IntN(3))
	}
	if raced.On && slices.ContainsFunc(e.stages, stage.answers) { // protoactor's future stores a second answer without a lock
		e.future = false
	}
	return e
}

func (e *episode) String() string {
	return fmt.Sprintf("from node %d (future %v, %d bytes, filler %v) through %q at %v; start %v, stalled %v, late %v",
		e.caller, e.future, e.size, e.filler, e.stages, e.places, e.start, e.stalled, e.late)
}

func (e *episode) spawn(node int, props *actor.Props) *actor.PID {
	n := e.nodes.Node(node)
	return n.PID(n.System.Root.Spawn(props).Id)
}

func (e *episode) spawnWorker() *actor.PID {
	node := e.places[len(e.stages)]
	pid := e.spawn(node, actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			time.Sleep(e.start)
		case time.Duration:
			time.Sleep(m)
		}
		if isOrder(c) {
			e.touched.Add(1)
			e.worked.Add(1)
			c.Respond([]byte("done"))
		}
	}, actors.ShedAfter(shedLimit)))
	if e.stalled {
		e.nodes.Node(node).System.Root.Send(e.nodes.Node(node).PID(pid.Id), stallTime)
	}
	return pid
}

func (e *episode) spawnStage(s stage, node int, next *actor.PID) *actor.PID {
	if s == routes {
		return e.spawn(node, router.NewRoundRobinGroup(next))
	}
	if s == broadcasts {
		return e.spawn(node, router.NewBroadcastGroup(next, e.spawnStage(answersLate, (node+1)%3, nil)))
	}
	return e.spawn(node, actor.PropsFromFunc(func(c actor.Context) {
		if !isOrder(c) {
			return
		}
		e.touched.Add(1)
		if s == answersFirst {
			c.Respond([]byte("accepted"))
		}
		if next != nil {
			c.Forward(next)
		}
		if s == answersAfter {
			time.Sleep(e.late)
			c.Respond([]byte("accepted"))
		}
		if root, caller := c.ActorSystem().Root, c.Sender(); s == answersLate {
			time.AfterFunc(e.late, func() { root.Send(caller, []byte("accepted")) })
		}
	}))
}

func (e *episode) call() error {
	to := e.spawnWorker()
	for i, s := range slices.Backward(e.stages) {
		to = e.spawnStage(s, e.places[i], actor.NewPID(to.Address, to.Id))
	}
	to = actor.NewPID(to.Address, to.Id)
	from := e.nodes.Node(e.caller)
	if e.filler {
		from.System.Root.Send(to, make(order, 400<<10))
	}
	request := make(order, e.size)
	request[3] = 1
	if e.future {
		return from.System.Root.RequestFuture(to, request, time.Minute).Wait()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return errorOf(from.Ask(ctx, to, request))
}

// mustBeRefused reports whether only a stalled worker can answer, and the nodes can know that.
func (e *episode) mustBeRefused() bool {
	for i, s := range e.stages {
		if s.answers() || e.future && s == forwards && e.places[i] == e.caller {
			return false
		}
	}
	return e.stalled && (!e.future || e.places[len(e.stages)] != e.caller && !slices.Contains(e.places[1:], e.caller))
}

// judge returns the fault in the call's result, or "".
func (e *episode) judge(err error) string {
	switch refused := errors.Is(err, actors.ErrOverloaded); {
	case e.worked.Load() > 1:
		return "it has run twice"
	case refused && (e.touched.Load() > 0 || errors.Is(err, rma.ErrOutcomeUnknown)):
		return "a false ErrOverloaded"
	case err == nil && e.worked.Load() == 0:
		return "it was confirmed, and is lost"
	case err != nil && (e.worked.Load() > 0 || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, actor.ErrTimeout)):
		return "it has failed without a refusal"
	case err != nil && !e.stalled:
		return "an actor that was not busy has refused it"
	case err == nil && e.mustBeRefused():
		return "a busy actor has not refused it"
	}
	return ""
}

// A call is refused if, and only if, it has waited for a busy actor and its caller learns of that.
func TestRandomCallsToActorsThatShed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	first := testenv.Seed(t)
	for seed := first; seed < first+*shedSeeds; seed++ {
		bubble.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			delay := []time.Duration{50 * time.Microsecond, time.Millisecond, 10 * time.Millisecond}[r.IntN(3)]
			links := actorstest.Links(delay, 1e9)
			if r.IntN(2) == 0 {
				links = actorstest.Links(delay, 5e6)
			}
			orders := actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.Serializers = []actors.Serializer{order{}} })
			nodes := actorstest.New(t, 3, links, orders)
			var episodes sync.WaitGroup
			for range 60 {
				e := newEpisode(nodes, r)
				episodes.Go(func() {
					err := e.call()
					time.Sleep(4 * stallTime)
					if fault := e.judge(err); fault != "" {
						t.Errorf("seed %d: %s: %v: %v", seed, fault, e, err)
					}
				})
				time.Sleep(time.Duration(r.Int64N(int64(200 * time.Millisecond))))
			}
			episodes.Wait()
		})
	}
}
