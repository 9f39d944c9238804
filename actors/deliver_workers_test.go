package actors_test

import (
	"bytes"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/actors/actorstest"
)

var unboundedMailboxes = map[string]actor.MailboxProducer{"protoactor": actor.Unbounded(), "batching": actors.Mailbox()}

// goroutineID returns the beginning of a stack trace, which has the goroutine's number.
func goroutineID() []byte {
	trace := make([]byte, 32)
	id, _, _ := bytes.Cut(trace[:runtime.Stack(trace, false)], []byte("["))
	return id
}

func TestRemoteMessagesRunOnGoroutinesThatStayAlive(t *testing.T) {
	for name, mailbox := range unboundedMailboxes {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				seen := map[string]bool{}
				queues := (runtime.GOMAXPROCS(0) + 3) / 4 // four CPUs share one
				for range 20 * queues {
					to := serving(c.Node(1), func(ctx actor.Context, _ []byte) { ctx.Respond(goroutineID()) }, actor.WithMailbox(mailbox))
					id, err := actors.Ask[[]byte](t.Context(), c.Node(0).Node, to, marked)
					require.NoError(t, err)
					seen[string(id)] = true
				}
				require.Len(t, seen, queues)
			})
		})
	}
}

func TestBlockedActorsHoldUpNoOther(t *testing.T) {
	for name, mailbox := range unboundedMailboxes {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				var targets []*actor.PID
				for range 300 {
					targets = append(targets, serving(c.Node(1), stuck(t), actor.WithMailbox(mailbox)))
				}
				quick := serving(c.Node(1), respond, actor.WithMailbox(mailbox))
				for _, to := range targets {
					c.Node(0).System.Root.Send(to, []byte{1})
				}
				require.NoError(t, errorOf(c.Node(0).Ask(within(t, 10*linkDelay), quick, []byte{1})))
			})
		})
	}
}

// A handler that changes its thread, as setns does, leaves it locked so that Go discards it.
func TestLockedThreadRunsNoOtherActor(t *testing.T) {
	for name, mailbox := range unboundedMailboxes {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				locked := map[int]bool{}
				for i := range 20 {
					var thread int
					to := serving(c.Node(1), func(ctx actor.Context, m []byte) {
						if i%2 == 0 {
							runtime.LockOSThread()
						}
						thread = unix.Gettid()
						if ctx.Respond(m); i%4 == 0 {
							panic("the thread's change has failed")
						}
					}, actor.WithMailbox(mailbox))
					require.NoError(t, errorOf(c.Node(0).Ask(t.Context(), to, marked)))
					synctest.Wait()
					require.False(t, locked[thread], "actor %d", i)
					locked[thread] = i%2 == 0
				}
			})
		})
	}
}

type countingDispatcher struct{ scheduled atomic.Int64 }

func (d *countingDispatcher) Schedule(task func()) { d.scheduled.Add(1); go task() }
func (*countingDispatcher) Throughput() int        { return 10 }

func TestOwnDispatcherSchedulesRemoteMessages(t *testing.T) {
	for name, mailbox := range unboundedMailboxes {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				own := new(countingDispatcher)
				to := serving(c.Node(1), respond, actor.WithMailbox(mailbox), actor.WithDispatcher(own))
				for range 5 {
					require.NoError(t, errorOf(c.Node(0).Ask(t.Context(), to, marked)))
				}
				require.EqualValues(t, 1+5, own.scheduled.Load())
			})
		})
	}
}

func TestActorOutlivesTheGoroutinesOfItsNode(t *testing.T) {
	for name, mailbox := range unboundedMailboxes {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				to := serving(c.Node(1), respond, actor.WithMailbox(mailbox))
				require.NoError(t, errorOf(c.Node(0).Ask(t.Context(), to, marked)))
				require.NoError(t, c.Node(1).Shutdown(t.Context()))
				require.NoError(t, errorOf(c.Node(1).Ask(within(t, time.Second), to, marked)))
			})
		})
	}
}
