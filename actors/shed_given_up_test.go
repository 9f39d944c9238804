package actors_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

// A dispatcher stalls for 5 s, and then forwards a backlog whose callers have given up to a worker that is 80 % busy.
func TestForwardedCallsWhoseCallersHaveGivenUpAreShed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const patience = 500 * time.Millisecond
	for name, call := range map[string]func(*actorstest.Node, *actor.PID) error{
		"deadline": func(n *actorstest.Node, to *actor.PID) error {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			return errorOf(n.Ask(ctx, to, []byte{1}))
		},
		"cancel": func(n *actorstest.Node, to *actor.PID) error {
			ctx, cancel := context.WithCancel(context.Background())
			defer time.AfterFunc(patience, cancel).Stop()
			return errorOf(n.Ask(ctx, to, []byte{1}))
		},
		"future": func(n *actorstest.Node, to *actor.PID) error {
			return n.System.Root.RequestFuture(to, []byte{1}, patience).Wait()
		},
	} {
		for _, front := range []int{0, 1} {
			if name == "future" && front == 0 { // one that its own node has forwarded always runs
				continue
			}
			t.Run(fmt.Sprint(name, ", dispatcher at node ", front), func(t *testing.T) {
				onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
					dispatcher := stalledDispatcher(c.Node(front), c.Node(2))
					var calls sync.WaitGroup
					var failed atomic.Int64
					for i := range 900 {
						time.Sleep(10 * time.Millisecond)
						calls.Go(func() {
							if call(c.Node(0), copyOf(dispatcher)) != nil && i >= 600 {
								failed.Add(1)
							}
						})
					}
					calls.Wait()
					require.Zero(t, failed.Load(), "calls that have failed over a second after the stall")
				})
			})
		}
	}
}

func stalledDispatcher(front, back *actorstest.Node) *actor.PID {
	worker := copyOf(back.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if request, ok := c.Message().([]byte); ok {
			time.Sleep(8 * time.Millisecond)
			c.Respond(request)
		}
	}, actors.ShedAfter(100*time.Millisecond))))
	return front.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			time.Sleep(5 * time.Second)
		case []byte:
			c.Forward(worker)
		}
	}))
}
