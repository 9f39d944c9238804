package actors_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/raced"
	"railyard/rail"
	"railyard/rma"
)

// This file checks the limits of docs/reference/limits.md and docs/reference/configuration.md: each admits its value, and
// names itself when it refuses.

// logged returns the warnings of all nodes, and a change of their settings that also applies change.
func logged(change func(*actors.Config)) (*observer.ObservedLogs, func(*actors.Config)) {
	core, logs := observer.New(zap.WarnLevel)
	return logs, func(c *actors.Config) {
		c.Logger = zap.New(core)
		change(c)
	}
}

func skipUnderRaceDetector(t *testing.T) {
	if raced.On {
		t.Skip("it only checks a number, and the detector makes that slow")
	}
}

func TestMaxPeersIsNamedAtBothEnds(t *testing.T) {
	logs, change := logged(func(c *actors.Config) { c.MaxPeers, c.OutageLimit = 1, time.Minute })
	onNodes(t, 3, change, func(t *testing.T, c *actorstest.Cluster) {
		full, late := c.Node(0), c.Node(2)
		first, err := c.Node(1).Connect(t.Context(), full.Address())
		require.NoError(t, err)
		sink, undelivered, began := serving(full, respond), causes(late), time.Now()
		_, dialed := full.Connect(t.Context(), late.Address())
		_, refused := late.Connect(t.Context(), full.Address())
		require.Less(t, time.Since(began), time.Second)
		late.System.Root.Send(sink, []byte{1})
		for _, err := range []error{dialed, refused, <-undelivered} {
			require.ErrorIs(t, err, rma.ErrLimit)
			require.ErrorContains(t, err, "MaxPeers")
		}
		require.InDelta(t, time.Minute, time.Since(began), float64(2*time.Second), "a message waits for OutageLimit")
		require.NotZero(t, logs.FilterMessageSnippet("MaxPeers").FilterField(zap.String("peer", late.Address())).Len())
		require.NoError(t, first.Err())

		require.NoError(t, c.Stop(1))
		require.NoError(t, late.System.Root.RequestFuture(sink, []byte{1}, time.Minute).Wait())
	})
}

// More jobs than the server admits at a time each send their results, wait for its answer, and exit.
func TestMessagesWaitForRoomAtAFullPeer(t *testing.T) {
	const jobs = 4
	onNodes(t, 1+jobs, func(c *actors.Config) { c.MaxPeers, c.OutageLimit = 1, time.Minute }, func(t *testing.T, c *actorstest.Cluster) {
		sink, got := received[[]byte](c.Node(0))
		slow := serving(c.Node(0), func(ctx actor.Context, b []byte) {
			time.Sleep(2 * time.Second)
			ctx.Respond(b)
		})
		results := make(chan error, jobs)
		for i := 1; i <= jobs; i++ {
			go func() {
				job := c.Node(i)
				job.System.Root.Send(c.Node(0).PID(sink.Id), []byte{1})
				err := job.System.Root.RequestFuture(actor.NewPID(slow.Address, slow.Id), []byte{1}, time.Minute).Wait()
				results <- errors.Join(err, job.Shutdown(t.Context()))
			}()
		}
		for range jobs {
			require.NoError(t, <-results)
		}
		require.Len(t, got, jobs)
	})
}

func TestShutdownWaitsForAFullPeer(t *testing.T) {
	onNodes(t, 4, func(c *actors.Config) { c.MaxPeers, c.OutageLimit = 1, time.Minute }, func(t *testing.T, c *actorstest.Cluster) {
		require.NoError(t, errorOf(c.Node(1).Connect(t.Context(), c.Node(0).Address())))
		sink, got := received[[]byte](c.Node(0))
		undelivered := causes(c.Node(2))
		c.Node(2).System.Root.Send(c.Node(0).PID(sink.Id), []byte{2})
		require.ErrorIs(t, c.Node(2).Shutdown(within(t, 10*time.Second)), rma.ErrShutdown)
		require.ErrorIs(t, <-undelivered, rma.ErrShutdown)

		time.AfterFunc(time.Second, func() { _ = c.Node(1).Shutdown(t.Context()) })
		c.Node(3).System.Root.Send(c.Node(0).PID(sink.Id), []byte{3})
		require.NoError(t, c.Node(3).Shutdown(within(t, 10*time.Second)))
		require.Equal(t, []byte{3}, <-got)
	})
}

type idleActor struct{}

func (idleActor) Receive(actor.Context) {}

func TestSpawnRefusalsNameTheirLimit(t *testing.T) {
	const waiting = 4096
	var proceed chan struct{}
	logs, change := logged(func(c *actors.Config) {
		c.MaxSpawned = 1
		c.Kinds = map[string]*actor.Props{"slow": actor.PropsFromProducer(func() actor.Actor {
			<-proceed // the activator calls this, so further requests wait
			return idleActor{}
		})}
	})
	onCluster(t, 2, change, func(t *testing.T, c *actorstest.Cluster) {
		proceed = make(chan struct{})
		spawn := func(name string) error {
			_, err := c.Node(0).SpawnNamed(t.Context(), c.Node(1).Address(), name, "slow")
			return err
		}
		err := spawn(strings.Repeat("n", 513))
		require.ErrorIs(t, err, rma.ErrTooLarge)
		require.ErrorContains(t, err, "limit is 512")

		first, rest := make(chan error), make(chan error, waiting)
		go func() { first <- spawn(strings.Repeat("n", 512)) }()
		time.Sleep(time.Second)
		for range waiting {
			go func() { rest <- spawn("") }()
		}
		time.Sleep(5 * time.Second)
		require.Len(t, rest, 1)
		err = <-rest
		require.ErrorIs(t, err, rma.ErrLimit)
		require.ErrorContains(t, err, "4096 concurrent spawn requests")
		require.NotContains(t, err.Error(), "MaxSpawned")
		require.Equal(t, 1, logs.FilterMessageSnippet("concurrent spawn requests").Len())

		close(proceed)
		require.NoError(t, <-first)
		for range waiting - 1 {
			require.ErrorContains(t, <-rest, "MaxSpawned")
		}
		require.NotZero(t, logs.FilterMessageSnippet("MaxSpawned").Len())
	})
}

func TestTooManySpawnsToUndoAreLogged(t *testing.T) {
	skipUnderRaceDetector(t)
	const peers = 16 // the requests must fit their first windows, which a partition keeps from growing
	logs, change := logged(func(c *actors.Config) { c.OutageLimit, c.Window = time.Minute, 0 })
	onCluster(t, 1+peers, change, func(t *testing.T, c *actorstest.Cluster) {
		c.Partition(0)
		abandon := func(n int) {
			ctx, cancel := context.WithCancel(t.Context())
			for i := range n {
				go func() { _, _ = c.Node(0).Spawn(ctx, c.Node(1+i%peers).Address(), "any") }()
			}
			synctest.Wait()
			cancel()
			synctest.Wait()
		}
		abandon(4096)
		require.Zero(t, logs.FilterMessageSnippet("spawns to undo").Len())
		abandon(1)
		require.Equal(t, 1, logs.FilterMessageSnippet("spawns to undo").Len())
	})
}

// sizeLimits are the limits on one call. try makes that call with a size, from node 0 to node 1, which is not connected yet.
var sizeLimits = map[string]struct {
	limit int
	err   error
	try   func(t *testing.T, c *actorstest.Cluster, size int) error
}{
	"actor id": {1024, rma.ErrTooLarge, func(t *testing.T, c *actorstest.Cluster, size int) error {
		pid, err := c.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(onBytes(respond)), strings.Repeat("a", size))
		require.NoError(t, err)
		return answered(t, c, c.Node(1).PID(pid.Id), nil)
	}},
	"sender's PID": {1024, rma.ErrTooLarge, func(t *testing.T, c *actorstest.Cluster, size int) error {
		sender := c.Node(0).PID(strings.Repeat("a", size-len(c.Node(0).Address())-1))
		sink, got := received[[]byte](c.Node(1))
		err := c.Node(0).Send(t.Context(), c.Node(1).PID(sink.Id), &actor.MessageEnvelope{Message: []byte{1}, Sender: sender})
		if err == nil {
			<-got
		}
		return err
	}},
	"headers": {8192, rma.ErrTooLarge, func(t *testing.T, c *actorstest.Cluster, size int) error {
		const framing = 4 // the key, and both lengths
		return answered(t, c, serving(c.Node(1), respond), map[string]string{"k": strings.Repeat("v", size-framing)})
	}},
	"notification": {32768, rma.ErrTooLarge, func(t *testing.T, c *actorstest.Cluster, size int) error {
		e, region := exposed(t, c, 1)
		return e.Put(t.Context(), region.Key(), 0, []byte{1}, rma.Notify(serving(c.Node(1), func(actor.Context, []byte) {}), make([]byte, size)))
	}},
	"pieces of PutV": {65536, rma.ErrTooLarge, func(t *testing.T, c *actorstest.Cluster, size int) error {
		e, region := exposed(t, c, size)
		return e.PutV(t.Context(), region.Key(), bytePieces(size))
	}},
	"pieces of GetV": {65536, rma.ErrTooLarge, func(t *testing.T, c *actorstest.Cluster, size int) error {
		e, region := exposed(t, c, size)
		return e.GetV(t.Context(), region.Key(), bytePieces(size))
	}},
	"service name": {255, actors.ErrServiceName, func(t *testing.T, c *actorstest.Cluster, size int) error {
		_, refused := c.Node(1).Listen(strings.Repeat("s", size))
		_, err := c.Node(0).Dial(t.Context(), c.Node(1).Address(), strings.Repeat("s", size))
		require.Equal(t, refused == nil, err == nil)
		return err
	}},
	"connections per NIC pair": {16, rail.ErrBinding, func(_ *testing.T, _ *actorstest.Cluster, size int) error {
		return rail.TCP("127.0.0.1:0", rail.WithConnections(size)).Validate()
	}},
}

// answered sends a request with Node.Send and returns its error, or waits for the reply.
func answered(t *testing.T, c *actorstest.Cluster, to *actor.PID, header map[string]string) error {
	future := actor.NewFuture(c.Node(0).System, time.Minute)
	err := c.Node(0).Send(t.Context(), to, &actor.MessageEnvelope{Header: header, Message: []byte{1}, Sender: future.PID()})
	if err == nil {
		require.NoError(t, future.Wait())
	}
	return err
}

func bytePieces(n int) []rma.Piece {
	data, pieces := make([]byte, n), make([]rma.Piece, n)
	for i := range pieces {
		pieces[i] = rma.Piece{Offset: uint64(i), Data: data[i : i+1]}
	}
	return pieces
}

func TestSizeLimitsNameThemselves(t *testing.T) {
	skipUnderRaceDetector(t)
	for name, l := range sizeLimits {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				err := l.try(t, c, l.limit+1)
				require.ErrorIs(t, err, l.err)
				require.ErrorContains(t, err, fmt.Sprint(" ", l.limit))
				require.NoError(t, l.try(t, c, l.limit))
			})
		})
	}
}

func TestAPeerGetsAtMost64Rails(t *testing.T) {
	skipUnderRaceDetector(t)
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Rails(65))
		e, err := c.Node(0).Connect(t.Context(), c.Node(1).Address())
		require.NoError(t, err)
		time.Sleep(3 * time.Second)
		require.Len(t, e.Rails(), 64)
		for _, r := range e.Rails() {
			require.Equal(t, rail.Up, r.State)
		}
	})
}
