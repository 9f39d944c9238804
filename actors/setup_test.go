package actors_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// onRestart runs a test in which node 0 has an actor named "echo", and node 1 has stopped. restart starts that with a Config.Setup.
func onRestart(t *testing.T, test func(t *testing.T, c *actorstest.Cluster, restart func(setup func(*actors.Node) error))) {
	var next func(*actors.Node) error
	onCluster(t, 2, func(cfg *actors.Config) { cfg.Setup, cfg.OutageLimit = next, 0 }, func(t *testing.T, c *actorstest.Cluster) {
		serveAs(t, c.Node(0), "echo", respond)
		require.NoError(t, c.Stop(1))
		time.Sleep(time.Second)
		test(t, c, func(setup func(*actors.Node) error) {
			next = setup
			c.Restart(1)
		})
	})
}

func spawnAs(n *actors.Node, name string, receive actor.ReceiveFunc) error {
	return errorOf(n.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(receive), name))
}

func TestActorsFromSetupHaveTheirNodeAndAddress(t *testing.T) {
	t.Parallel()
	ready := make(chan string, 1)
	node, err := actors.Start(quietSystem(), actors.Config{
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0")},
		Setup: func(n *actors.Node) error {
			return spawnAs(n, "service", func(c actor.Context) {
				if _, started := c.Message().(*actor.Started); started && actors.NodeOf(c) == n {
					ready <- c.Self().Address
				}
			})
		},
	})
	require.NoError(t, err)
	require.Equal(t, node.Address(), <-ready)
	require.NoError(t, node.Shutdown(t.Context()))
}

func TestPeersWaitForSetup(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, callsOut := range []bool{false, true} {
		for _, takes := range []time.Duration{0, 5 * time.Second, 25 * time.Second} {
			t.Run(fmt.Sprintf("%s, calls out: %t", takes, callsOut), func(t *testing.T) { testPeersWaitForSetup(t, takes, callsOut) })
		}
	}
}

func testPeersWaitForSetup(t *testing.T, takes time.Duration, callsOut bool) {
	onRestart(t, func(t *testing.T, c *actorstest.Cluster, restart func(func(*actors.Node) error)) {
		const messages = 200 // more than a window
		client, service, results := c.Node(0), c.Node(1).PID("service"), make(chan error)
		lost := causes(client)
		go func() {
			for i := range messages {
				client.System.Root.Send(service, append(make([]byte, 10<<10), byte(i)))
			}
			results <- errorOf(client.Ask(t.Context(), service, []byte{messages}))
		}()
		go func() { results <- errorOf(client.Dial(t.Context(), service.Address, "stream")) }()
		time.Sleep(time.Second)

		var ready atomic.Bool
		restart(func(n *actors.Node) error {
			next := 0
			require.NoError(t, spawnAs(n, "service", onBytes(func(c actor.Context, b []byte) {
				assert.True(t, ready.Load(), "a message has arrived during Setup")
				assert.EqualValues(t, next, b[len(b)-1])
				next++
				if c.Sender() != nil {
					c.Respond(nil)
				}
			})))
			time.Sleep(takes / 2)
			if callsOut { // the client's messages then arrive on the session that this opens
				require.NoError(t, errorOf(n.Ask(within(t, time.Second), client.PID("echo"), []byte{})))
			}
			time.Sleep(takes / 2)
			defer ready.Store(true)
			return errorOf(n.Listen("stream"))
		})
		began := time.Now()
		require.NoError(t, <-results)
		require.NoError(t, <-results)
		require.Less(t, time.Since(began), 1500*time.Millisecond, "a peer tries once a second")
		require.Empty(t, lost)
	})
}

func TestSetupMayUseTheNetwork(t *testing.T) {
	onRestart(t, func(t *testing.T, c *actorstest.Cluster, restart func(func(*actors.Node) error)) {
		peer := c.Node(0)
		_, ref := referred(t, peer, 4096, readWrite)
		greeter := listen(t, peer, "greeter")
		go func() {
			if conn, err := greeter.Accept(); assert.NoError(t, err) {
				fmt.Fprint(conn, "hello")
				conn.Close()
			}
		}()
		restart(func(n *actors.Node) error {
			ctx := within(t, time.Second)
			pool, err := n.NewPool(actors.PoolConfig{Limit: 4096})
			require.NoError(t, err)
			require.NoError(t, lease(t, pool, 4096).GetFrom(ctx, ref, 0))
			require.NoError(t, n.ActorSystem().Root.RequestFuture(peer.PID("echo"), []byte{}, time.Second).Wait())
			require.ErrorIs(t, errorOf(n.Spawn(ctx, peer.Address(), "absent")), actors.ErrUnknownKind)
			conn, err := n.Dial(ctx, peer.Address(), "greeter")
			require.NoError(t, err)
			text, err := io.ReadAll(conn)
			require.Equal(t, "hello", string(text))
			return errors.Join(err, conn.Close())
		})
	})
}

func TestSetupHoldsTerminatedAndTheMessagesOfASessionThatHasEnded(t *testing.T) {
	onRestart(t, func(t *testing.T, c *actorstest.Cluster, restart func(func(*actors.Node) error)) {
		got := make(chan any, 2)
		restart(func(n *actors.Node) error {
			err := spawnAs(n, "watcher", func(ctx actor.Context) {
				switch m := ctx.Message().(type) {
				case *actor.Started:
					ctx.Watch(c.Node(0).PID("echo"))
					ctx.Request(c.Node(0).PID("echo"), []byte("last words"))
				case []byte, *actor.Terminated:
					got <- m
				}
			})
			time.Sleep(time.Second)
			require.NoError(t, c.Stop(0))
			time.Sleep(time.Second)
			require.Empty(t, got)
			return err
		})
		types := []string{fmt.Sprintf("%T", <-got), fmt.Sprintf("%T", <-got)}
		require.ElementsMatch(t, []string{"[]uint8", "*actor.Terminated"}, types) // a system message may pass the mailbox
	})
}

func TestFailedSetupLeavesNothingBehind(t *testing.T) {
	errNoModel := errors.New("no model")
	for name, fail := range map[string]func() error{
		"error":  func() error { return errNoModel },
		"panic":  func() error { panic(errNoModel) },
		"Goexit": func() error { runtime.Goexit(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				if err := testFailedSetup(t, fail); name != "Goexit" {
					require.ErrorIs(t, err, errNoModel)
				}
				time.Sleep(time.Minute) // for protoactor's timers
			})
		})
	}
}

// testFailedSetup returns the error or panic of a Start whose Setup ends with fail.
func testFailedSetup(t *testing.T, fail func() error) error {
	network, system := railtest.NewNetwork(), quietSystem()
	at := func(address string, setup func(*actors.Node) error) actors.Config {
		return actors.Config{
			Transports: []rail.Kind{network.Kind()}, Rails: []rail.Binding{{Kind: railtest.KindPipe, Address: address}}, Setup: setup,
		}
	}
	peer, err := actors.Start(quietSystem(), at("peer:1", func(n *actors.Node) error { return spawnAs(n, "echo", onBytes(respond)) }))
	require.NoError(t, err)
	earlier := system.Root.Spawn(actor.PropsFromFunc(onBytes(respond)))
	setUp := func(n *actors.Node) error {
		_, err := system.Root.SpawnNamed(router.NewRoundRobinPool(2, actor.WithFunc(onBytes(respond))), "workers")
		return errors.Join(err, spawnAs(n, "service", onBytes(respond)), errorOf(n.Ask(t.Context(), actor.NewPID("peer:1", "echo"), []byte{})))
	}

	var pool *actors.Pool
	failure, held := make(chan error, 1), make(chan error)
	go func() {
		var err error
		defer func() {
			if panicked, ok := recover().(error); ok {
				err = panicked
			}
			failure <- err
		}()
		_, err = actors.Start(system, at("server:1", func(n *actors.Node) error {
			assert.NoError(t, setUp(n))
			pool, _ = n.NewPool(actors.PoolConfig{Limit: 4096})
			go func() { held <- errorOf(peer.Ask(t.Context(), actor.NewPID("server:1", "service"), []byte{})) }()
			time.Sleep(time.Second)
			return fail()
		}))
	}()
	requireNotRun(t, <-held, actor.ErrDeadLetter)
	result := <-failure
	require.ErrorIs(t, errorOf(pool.TryLease(1, rma.RemoteRead)), actors.ErrPoolClosed)
	require.Equal(t, "nonhost", system.Address())
	require.NoError(t, system.Root.RequestFuture(earlier, []byte{}, time.Second).Wait())

	server, err := actors.Start(system, at("server:1", setUp))
	require.NoError(t, err, "the system, the address and the names are free again")
	require.NoError(t, system.Root.RequestFuture(actor.NewPID("peer:1", "echo"), []byte{}, time.Second).Wait())
	require.NoError(t, errorOf(peer.Ask(t.Context(), actor.NewPID("server:1", "workers"), []byte{})))
	require.NoError(t, errors.Join(server.Shutdown(context.Background()), peer.Shutdown(context.Background())))
	return result
}

func TestSetupOfTheTestKitMayWaitForAnActorsReply(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var first *actorstest.Node
		actorstest.New(t, 2, actorstest.Setup(func(n *actorstest.Node) {
			if n.Index == 0 {
				first = n
				serveAs(t, n, "echo", respond)
				return
			}
			asker, replies := received[[]byte](n)
			n.System.Root.RequestWithCustomSender(first.PID("echo"), []byte("hello"), asker)
			require.Equal(t, "hello", string(<-replies))
		}))
	})
}
