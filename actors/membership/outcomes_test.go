package membership_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/group"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/snapshot"
)

// audit makes one call at a time from a client, and compares the change of its counts with what the actors have run.
type audit struct {
	*actorstest.Cluster
	t      *testing.T
	random *rand.Rand
	client *cluster.Cluster
	group  *group.Group

	mu   sync.Mutex
	runs map[string]uint64 // by request
}

var deeds = []string{"answer", "answer", "answer", "fail", "dawdle", "ignore", "forward", "panic", "exit"}

func (a *audit) receive(c actor.Context) {
	request, ok := c.Message().([]byte)
	if !ok {
		return
	}
	a.mu.Lock()
	a.runs[string(request)]++
	a.mu.Unlock()
	switch deed, _, _ := strings.Cut(string(request), " "); deed {
	case "dawdle":
		time.Sleep(time.Duration(c.Self().Address[len("node")]-'0'+1) * 20 * time.Millisecond)
		fallthrough
	case "answer":
		c.Respond(request)
	case "fail":
		c.Respond(errors.New("no funds"))
	case "forward":
		c.Forward(actor.NewPID(c.Self().Address, "missing"))
	case "panic":
		panic("as asked")
	case "exit":
		c.Stop(c.Self())
	}
}

func (a *audit) configure(i int, cfg *actors.Config) {
	props := actor.PropsFromFunc(a.receive)
	cfg.Logger = zap.NewNop()
	cfg.Kinds = map[string]*actor.Props{"replica": props}
	cfg.Setup = func(n *actors.Node) (err error) {
		if i == client {
			a.client, err = membership.Join(n, "shop", joinConfig)
			return err
		}
		if _, err = n.ActorSystem().Root.SpawnNamed(props, "plain"); err == nil {
			_, err = membership.Join(n, "shop", joinConfig, cluster.WithKinds(cluster.NewKind("cart", props)))
		}
		return err
	}
}

// call makes a random kind of call, and returns how many calls that may be. Its result is not evidence.
func (a *audit) call(request []byte) (least, most uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if a.random.IntN(4) == 0 {
		defer time.AfterFunc(time.Duration(a.random.IntN(5000))*time.Microsecond, cancel).Stop()
	}
	node, identity := a.Node(client).Node, fmt.Sprint(a.random.IntN(6)*7919, "-cart")
	switch a.random.IntN(4) {
	case 0:
		_, _ = node.Ask(ctx, actor.NewPID(a.Address(a.random.IntN(3), 0), "plain"), request)
	case 1:
		_, _ = grain.Ask[[]byte](ctx, node, a.client, identity, "cart", request)
	case 2:
		_, _ = a.client.Request(identity, "cart", request, cluster.WithTimeout(time.Second))
	default:
		_, _ = group.AskQuorum[[]byte](ctx, a.group, 2, request)
		return 0, 3
	}
	return 1, 1
}

// fault strikes a member during the next call, and returns its repair.
func (a *audit) fault() (repair func()) {
	member, kind, delay := a.random.IntN(3), a.random.IntN(3), time.Duration(a.random.IntN(4000))*time.Microsecond
	var struck sync.WaitGroup
	struck.Go(func() {
		time.Sleep(delay)
		switch kind {
		case 0:
			a.Kill(member)
		case 1:
			_ = a.Stop(member) // its error is about the calls that are ignored
		default:
			a.Partition(member)
		}
	})
	return func() {
		struck.Wait()
		a.Heal()
		a.Restart(member)
		time.Sleep(15 * time.Second)
	}
}

func (a *audit) counts() (sum snapshot.Outcomes) {
	for _, o := range a.Node(client).Snapshot().Outcomes {
		sum.Answered += o.Answered + o.Errors
		sum.NotRun += o.NotRun
		sum.Unknown += o.Unknown
		sum.Canceled += o.Canceled
	}
	return sum
}

// calls makes that many, and returns a check that is due when no request can run any more.
func (a *audit) calls(round, count int, deeds []string) (check func()) {
	var checks []func()
	for i := range count {
		request := fmt.Sprint(deeds[a.random.IntN(len(deeds))], " ", round, ".", i)
		before := a.counts()
		least, most := a.call([]byte(request))
		after := a.counts()
		answered, open := after.Answered-before.Answered, after.Unknown+after.Canceled-before.Unknown-before.Canceled
		counted := answered + open + after.NotRun - before.NotRun
		checks = append(checks, func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			runs := a.runs[request]
			require.True(a.t, least <= counted && counted <= most && answered <= runs && runs <= answered+open,
				"%q has run %d times, and the counts went from %+v to %+v", request, runs, before, after)
		})
	}
	return func() {
		for _, check := range checks {
			check()
		}
	}
}

func TestOutcomesAgreeWithWhatActorsHaveRun(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in onSite
	for run := range uint64(3) {
		bubble.Test(t, func(t *testing.T) {
			a := &audit{t: t, random: rand.New(rand.NewPCG(testenv.Seed(t), run)), runs: make(map[string]uint64)}
			a.Cluster = actorstest.New(t, 4, actorstest.Links(time.Millisecond, 0), actorstest.Configure(a.configure))
			var err error
			a.group, err = group.Start(a.Node(client).Node,
				group.Config{Kind: "replica", Addresses: []string{a.Address(0, 0), a.Address(1, 0), a.Address(2, 0)}})
			require.NoError(t, err)
			time.Sleep(3 * time.Second)

			checks := []func(){a.calls(0, 100, []string{"answer", "fail", "dawdle"})}
			require.Zero(t, a.counts().NotRun+a.counts().Unknown, "no call fails in a healthy cluster")
			for round := 1; round <= 6; round++ {
				repair := a.fault()
				checks = append(checks, a.calls(round, 30, deeds))
				repair()
			}
			for _, check := range checks {
				check()
			}
			total := a.counts()
			require.NotZero(t, min(total.Answered, total.NotRun, total.Unknown, total.Canceled), "%+v", total)
		})
	}
}
