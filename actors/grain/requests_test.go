package grain_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// stamping returns a context whose middleware copies its header into each message, and passes that on with send.
func stamping(system *actor.ActorSystem, send func(next func())) cluster.GrainCallOption {
	return cluster.WithContext(actor.NewRootContext(system, map[string]string{"user": "alice"}, func(next actor.SenderFunc) actor.SenderFunc {
		return func(c actor.SenderContext, to *actor.PID, envelope *actor.MessageEnvelope) {
			envelope.SetHeader("user", c.MessageHeader().Get("user")+" to "+to.GetAddress())
			send(func() { next(c, to, envelope) })
		}
	}))
}

type requestFunc func(request string, options ...cluster.GrainCallOption) (any, error)

// eachSender runs a test from the grain's own member, another and the client, with and without middleware.
func (f *farm) eachSender(test func(name string, request requestFunc)) {
	identity := f.ownedBy(0, 1)[0]
	for _, from := range []int{0, 1, client} {
		system := f.Node(from).System
		for name, sender := range map[string]cluster.GrainCallOption{
			"root": cluster.WithContext(system.Root), "middleware": stamping(system, func(next func()) { next() }),
			"delaying middleware": stamping(system, func(next func()) { time.AfterFunc(time.Millisecond, next) }),
		} {
			test(fmt.Sprint(name, " of node ", from), func(request string, options ...cluster.GrainCallOption) (any, error) {
				return f.clusters[from].Request(identity, "kind", []byte(request), append(options, sender)...)
			})
		}
	}
}

func TestRequestRunsOnceWhateverTheGrainDoes(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var runs atomic.Int64
	onFarm(t, receiving(func(c actor.Context) {
		request, ok := c.Message().([]byte)
		if !ok {
			return
		}
		runs.Add(1)
		switch string(request) {
		case "forward":
			c.Forward(c.ActorSystem().NewLocalPID("missing"))
		case "forward away":
			c.Forward(actor.NewPID("node2-rail0:7400", "missing"))
		case "panic":
			panic("a bug")
		case "nil":
			c.Respond(nil)
		case "error":
			c.Respond(cluster.NewGrainErrorResponse("refused", "no funds"))
		}
	}), func(f *farm) {
		f.eachSender(func(name string, request requestFunc) {
			once := func(text string) (any, error) {
				runs.Store(0)
				reply, err := request(text)
				require.EqualValues(f.t, 1, runs.Load(), "%s, %s", name, text)
				return reply, err
			}
			for _, text := range []string{"forward", "forward away", "panic", "ignore"} {
				_, err := once(text)
				require.ErrorIs(f.t, err, rma.ErrOutcomeUnknown, "%s, %s", name, text)
			}
			reply, err := once("nil")
			require.NoError(f.t, err, name)
			require.Nil(f.t, reply, name)
			reply, err = once("error")
			require.NoError(f.t, err, name)
			require.IsType(f.t, new(cluster.GrainErrorResponse), reply, name)
		})
	})
}

func TestRequestKeepsItsOptions(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var canceled atomic.Int64
	onFarm(t, receiving(func(c actor.Context) {
		switch request, _ := c.Message().([]byte); string(request) {
		case "user":
			c.Respond([]byte("from " + c.MessageHeader().Get("user")))
		case "slow":
			actors.Await(c, func(ctx context.Context) (bool, error) {
				time.Sleep(8 * time.Second)
				if errors.Is(ctx.Err(), context.DeadlineExceeded) {
					canceled.Add(1)
				}
				return true, nil
			}, func(bool, error) { c.Respond(request) })
		}
	}), func(f *farm) {
		f.eachSender(func(name string, request requestFunc) {
			reply, err := request("user")
			require.NoError(f.t, err, name)
			if name[:4] != "root" {
				require.Equal(f.t, []byte("from alice to "+f.Address(0, 0)), reply, name)
			}
			_, err = request("slow", cluster.WithTimeout(9*time.Second))
			require.NoError(f.t, err, name)
			began := time.Now()
			_, err = request("slow", cluster.WithTimeout(time.Second))
			require.ErrorIs(f.t, err, context.DeadlineExceeded, name)
			require.ErrorIs(f.t, err, actor.ErrTimeout, name)
			require.InDelta(f.t, 1, time.Since(began).Seconds(), 0.1, name)
			time.Sleep(8 * time.Second)
			require.Zero(f.t, canceled.Load(), "the timeout is no deadline for the grain's work")
		})
	})
}

func TestRequestRepeatsWhatHasNotRun(t *testing.T) {
	onFarm(t, receiving(locator), func(f *farm) {
		c, system := f.clusters[client], f.Node(client).System
		for _, sender := range []cluster.GrainCallOption{cluster.WithContext(system.Root), stamping(system, func(next func()) { next() })} {
			c.PidCache.Set("a", "kind", actor.NewPID(f.Address(0, 0), "gone"))
			_, err := c.Request("a", "kind", []byte("where"), sender, cluster.WithRetryCount(1))
			require.ErrorIs(f.t, err, actor.ErrDeadLetter)
			c.PidCache.Set("a", "kind", actor.NewPID(f.Address(0, 0), "gone"))
			retries := 0
			_, err = c.Request("a", "kind", []byte("where"), sender, cluster.WithRetryAction(func(n int) int {
				retries++
				return n + 1
			}))
			require.NoError(f.t, err)
			require.Equal(f.t, 1, retries)
		}
	})
}

func TestOptionsOfAFutureApplyOnlyToIt(t *testing.T) {
	onFarm(t, receiving(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			time.Sleep(time.Second)
			c.Respond([]byte("from " + c.MessageHeader().Get("user")))
		}
	}), func(f *farm) {
		identity := f.ownedBy(0, 1)[0]
		result := func(options ...cluster.GrainCallOption) (any, error) {
			future, err := f.clusters[client].RequestFuture(identity, "kind", []byte("user"), options...)
			require.NoError(f.t, err)
			return future.Result()
		}
		reply, err := result(stamping(f.Node(client).System, func(next func()) { next() }))
		require.NoError(f.t, err)
		require.Equal(f.t, []byte("from alice to "+f.Address(0, 0)), reply)
		_, err = result(cluster.WithTimeout(100 * time.Millisecond))
		require.ErrorIs(f.t, err, actor.ErrTimeout)
		reply, err = result()
		require.NoError(f.t, err)
		require.Equal(f.t, []byte("from "), reply)
		_, err = f.clusters[client].RequestFuture(identity, "unknown", []byte("user"))
		require.ErrorContains(f.t, err, "max retries")
	})
}

func TestRequestWithOneAttemptOutlastsAShortCut(t *testing.T) {
	onFarm(t, receiving(locator), func(f *farm) {
		identity := f.ownedBy(0, 1)[0]
		for _, after := range []time.Duration{0, time.Second, 2 * time.Second} {
			_, err := f.clusters[client].Request(identity, "kind", []byte("where"))
			require.NoError(f.t, err)
			f.Partition(client)
			time.AfterFunc(2500*time.Millisecond, f.Heal)
			time.Sleep(after)
			_, err = f.clusters[client].Request(identity, "kind", []byte("where"), cluster.WithRetryCount(1))
			require.NoError(f.t, err, after)
			time.Sleep(5 * time.Second)
		}
	})
}
