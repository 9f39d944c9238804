package actors_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// onServices runs a test on three nodes. Each has the actors "echo", "later", "poll", which never answers, and "gateway", which
// forwards to "later" on node 2.
func onServices(t *testing.T, test func(t *testing.T, c *actorstest.Cluster)) {
	bubble.Test(t, func(t *testing.T) {
		var backend string
		c := actorstest.New(t, 3, actorstest.Rails(1), actorstest.Links(linkDelay, 0), actorstest.Setup(func(n *actorstest.Node) {
			for name, serve := range map[string]func(actor.Context, []byte){
				"echo": respond, "later": awaiting(300 * time.Millisecond), "poll": func(actor.Context, []byte) {},
				"gateway": func(ctx actor.Context, _ []byte) { ctx.Forward(actor.NewPID(backend, "later")) },
			} {
				_, err := n.System.Root.SpawnNamed(actor.PropsFromFunc(onBytes(serve)), name)
				require.NoError(t, err)
			}
		}))
		backend = c.Node(2).Address()
		test(t, c)
	})
}

var waysToCall = map[string]func(t *testing.T, from *actorstest.Node, to *actor.PID) error{
	"Ask": func(t *testing.T, from *actorstest.Node, to *actor.PID) error {
		_, err := from.Ask(within(t, 10*time.Second), to, []byte{1})
		return err
	},
	"RequestFuture": func(_ *testing.T, from *actorstest.Node, to *actor.PID) error {
		return from.System.Root.RequestFuture(to, []byte{1}, 10*time.Second).Wait()
	},
	"AskAsync": func(t *testing.T, from *actorstest.Node, to *actor.PID) error {
		self, answers := received[*actors.Answer](from)
		if err := from.AskAsync(within(t, 10*time.Second), to, []byte{1}, self, nil); err != nil {
			return err
		}
		return (<-answers).Err
	},
}

func TestCallsWaitForTheNextProcess(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, call := range waysToCall {
		for _, path := range []struct {
			actor         string
			at, restarted int
			crossing      int // how many calls may be in the round trip of the announcement, and fail as not run
		}{{"echo", 2, 2, 2}, {"gateway", 1, 2, 0}, {"gateway", 1, 1, 2}} {
			t.Run(fmt.Sprint(name, path), func(t *testing.T) {
				onServices(t, func(t *testing.T, c *actorstest.Cluster) {
					client, to := c.Node(0), c.Node(path.at).PID(path.actor)
					client.System.Root.RequestFuture(c.Node(path.restarted).PID("poll"), []byte{1}, 3*time.Second)
					var calls sync.WaitGroup
					failures := make(chan error, 200)
					calls.Go(func() {
						for i := range cap(failures) {
							calls.Go(func() {
								if err := call(t, client, copyOf(to)); err != nil {
									failures <- err
								}
							})
							time.Sleep(2 * linkDelay)
							if i < 50 || i > 100 { // densely only around the announcement
								time.Sleep(30 * time.Millisecond)
							}
						}
					})
					time.Sleep(1500*time.Millisecond + 151*linkDelay)
					require.NoError(t, c.Stop(path.restarted))
					time.Sleep(200 * time.Millisecond)
					c.Restart(path.restarted)
					calls.Wait()
					assert.LessOrEqual(t, len(failures), path.crossing)
					for len(failures) > 0 {
						require.NotErrorIs(t, <-failures, rma.ErrOutcomeUnknown)
					}
				})
			})
		}
	}
}

func TestACallThatGivesUpOnALeavingNodeDidNotRun(t *testing.T) {
	onServices(t, func(t *testing.T, c *actorstest.Cluster) {
		client, server := c.Node(0), c.Node(1)
		client.System.Root.RequestFuture(server.PID("poll"), []byte{1}, 3*time.Second)
		time.AfterFunc(500*time.Millisecond, func() { _ = server.Shutdown(context.Background()) })
		time.Sleep(time.Second)
		began := time.Now()
		_, err := client.Ask(actors.FailFast(t.Context()), server.PID("echo"), []byte{1})
		require.ErrorIs(t, err, rma.ErrEndpointDown)
		require.Zero(t, time.Since(began))
		_, err = client.Ask(within(t, time.Second), server.PID("echo"), []byte{1})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		<-server.Done()
	})
}

func TestTheDrainLastsWhileCallsFinish(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		onServices(t, func(t *testing.T, c *actorstest.Cluster) {
			worker := serving(c.Node(2), after(time.Second))
			to := serving(c.Node(2), func(ctx actor.Context, _ []byte) { ctx.Forward(copyOf(worker)) })
			if dispatcher := to; forwarded {
				to = serving(c.Node(1), func(ctx actor.Context, _ []byte) { ctx.Forward(dispatcher) })
			}
			var futures []actor.Future
			for range 12 {
				futures = append(futures, c.Node(0).System.Root.RequestFuture(to, []byte{1}, time.Minute))
			}
			time.Sleep(500 * time.Millisecond)
			require.Less(t, shutdownTime(t.Context(), t, c.Node(2)), 12*time.Second)
			for _, f := range futures {
				require.NoError(t, f.Wait())
			}
		})
	}
}

func TestTheDrainIgnoresForwardedCallsThatHaveEnded(t *testing.T) {
	onServices(t, func(t *testing.T, c *actorstest.Cluster) {
		backend := c.Node(2)
		for limit, serve := range map[time.Duration]func(actor.Context, []byte){
			time.Second: func(actor.Context, []byte) {},
			time.Minute: func(ctx actor.Context, b []byte) { backend.System.Root.Send(copyOf(ctx.Sender()), b) },
			time.Hour:   func(ctx actor.Context, b []byte) { assert.NoError(t, backend.Send(t.Context(), ctx.Sender(), b)) },
		} {
			to := serving(backend, serve)
			_, err := c.Node(0).Ask(within(t, limit), serving(c.Node(1), func(ctx actor.Context, _ []byte) { ctx.Forward(to) }), []byte{1})
			require.Equal(t, limit == time.Second, err != nil)
		}
		require.Less(t, shutdownTime(t.Context(), t, backend), 20*linkDelay)
	})
}

// Protoactor's cluster takes a request elsewhere after a dead letter, but not after its timeout.
func TestRemovingALeavingMemberEndsTheWaitForItsNextProcess(t *testing.T) {
	for _, drain := range []time.Duration{time.Second, 4 * time.Second} { // it is gone before the removal, or not
		onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
			root, member := c.Node(0).System.Root, c.Node(1)
			echo, remove := serving(member, respond), removal(c)
			root.RequestFuture(serving(member, after(drain)), []byte{1}, time.Minute)
			time.AfterFunc(100*time.Millisecond, func() { _ = member.Shutdown(context.Background()) })
			time.Sleep(500 * time.Millisecond)
			began := time.Now()
			time.AfterFunc(2*time.Second, remove)
			require.ErrorIs(t, root.RequestFuture(echo, []byte{1}, time.Minute).Wait(), actor.ErrDeadLetter)
			require.Equal(t, 2*time.Second, time.Since(began))
			<-member.Done()
		})
	}
}

func TestMessagesDoNotWaitWithARequestForTheNextProcess(t *testing.T) {
	onServices(t, func(t *testing.T, c *actorstest.Cluster) {
		root, server := c.Node(0).System.Root, c.Node(1)
		sink, got := received[[]byte](server)
		root.RequestFuture(server.PID("poll"), []byte{1}, 3*time.Second)
		time.AfterFunc(500*time.Millisecond, func() { _ = server.Shutdown(context.Background()) })
		time.Sleep(time.Second)
		root.RequestFuture(server.PID(sink.Id), []byte{0}, time.Second)
		for i := range byte(5) {
			root.Send(server.PID(sink.Id), []byte{1 + i})
		}
		e, err := c.Node(0).Connect(t.Context(), server.Address())
		require.NoError(t, err)
		require.NoError(t, e.Flush(within(t, time.Second)))
		for i := range byte(5) {
			require.Equal(t, []byte{1 + i}, <-got)
		}
		<-server.Done()
	})
}

func TestACallBackDoesNotHoldUpTheDrain(t *testing.T) {
	for _, path := range []string{"direct", "called", "forwarded"} {
		t.Run(path, func(t *testing.T) { testCallBack(t, path) })
	}
}

// testCallBack has the server reach the actor that calls back directly, or through a third node.
func testCallBack(t *testing.T, path string) {
	for name, call := range waysToCall {
		t.Run(name, func(t *testing.T) {
			onServices(t, func(t *testing.T, c *actorstest.Cluster) {
				client, server, third := c.Node(0), c.Node(1), c.Node(2)
				callBack := serving(client, func(ctx actor.Context, b []byte) {
					assert.NotErrorIs(t, call(t, client, server.PID("echo")), rma.ErrOutcomeUnknown)
					ctx.Respond(b)
				})
				switch next := callBack; path {
				case "called":
					callBack = serving(third, func(ctx actor.Context, b []byte) {
						assert.NoError(t, call(t, third, next))
						ctx.Respond(b)
					})
				case "forwarded":
					callBack = serving(third, func(ctx actor.Context, _ []byte) { ctx.Forward(next) })
				}
				to := serving(server, func(ctx actor.Context, b []byte) {
					assert.NoError(t, call(t, server, callBack))
					ctx.Respond(b)
				})
				var futures []actor.Future
				for range 10 {
					futures = append(futures, client.System.Root.RequestFuture(to, []byte{1}, time.Minute))
				}
				time.Sleep(15 * linkDelay)
				require.Less(t, shutdownTime(t.Context(), t, server), 3*time.Second)
				for _, f := range futures {
					require.NoError(t, f.Wait())
				}
			})
		})
	}
}

func TestAClientWaitsForAServerWhoseOwnCallStallsItsDrain(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *actorstest.Cluster){
		"never called": func(*testing.T, *actorstest.Cluster) {},
		"has answered": func(t *testing.T, c *actorstest.Cluster) {
			for _, call := range waysToCall {
				require.NoError(t, call(t, c.Node(2), c.Node(0).PID("echo")))
				require.NoError(t, call(t, c.Node(2), c.Node(0).PID("later")))
			}
		},
		"got a plain request": func(_ *testing.T, c *actorstest.Cluster) {
			c.Node(2).System.Root.RequestWithCustomSender(c.Node(0).PID("poll"), []byte{1}, c.Node(2).PID("poll"))
		},
		"ignored a call long ago": func(_ *testing.T, c *actorstest.Cluster) {
			c.Node(2).System.Root.RequestFuture(c.Node(0).PID("poll"), []byte{1}, time.Second)
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) { testStalledDrain(t, before) })
	}
}

func testStalledDrain(t *testing.T, before func(*testing.T, *actorstest.Cluster)) {
	for name, call := range waysToCall {
		t.Run(name, func(t *testing.T) {
			onServices(t, func(t *testing.T, c *actorstest.Cluster) {
				before(t, c)
				client, server := c.Node(0), c.Node(1)
				client.System.Root.RequestFuture(server.PID("poll"), []byte{1}, time.Minute)
				server.System.Root.RequestFuture(c.Node(2).PID("poll"), []byte{1}, time.Minute)
				result := make(chan error)
				time.AfterFunc(time.Second, func() { result <- call(t, client, server.PID("echo")) })
				time.Sleep(500 * time.Millisecond)
				require.NoError(t, c.Stop(1))
				c.Restart(1)
				require.NoError(t, <-result)
			})
		})
	}
}
