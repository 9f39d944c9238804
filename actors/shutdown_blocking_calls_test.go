package actors_test

import (
	"context"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// blockingSetup is what node 0 has of node 1 before the trouble begins.
type blockingSetup struct {
	n       *actorstest.Node
	to      *actor.PID // it answers nothing
	e       *endpoint.Endpoint
	region  *rma.Region
	ref     rma.Ref
	stream  net.Conn
	pool    *actors.Pool // it is full
	buffer  *actors.Buffer
	service net.Listener // of node 0
}

func prepareBlockingCalls(t *testing.T, c *actorstest.Cluster) *blockingSetup {
	s := &blockingSetup{n: c.Node(0), to: serving(c.Node(1), func(actor.Context, []byte) {})}
	s.e, s.region = exposed(t, c, 4096)
	s.ref = c.Node(1).Ref(s.region)
	_, err := c.Node(1).Listen("files")
	require.NoError(t, err)
	s.service, err = s.n.Listen("files")
	require.NoError(t, err)
	s.stream, err = s.n.Dial(t.Context(), s.to.Address, "files")
	require.NoError(t, err)
	s.pool, err = s.n.NewPool(actors.PoolConfig{Limit: 4096})
	require.NoError(t, err)
	s.buffer, err = s.pool.Lease(t.Context(), 4096, readWrite)
	require.NoError(t, err)
	return s
}

// untilError repeats a call that may return at once, until it blocks and then fails.
func untilError(call func() error) (err error) {
	for err == nil {
		err = call()
	}
	return err
}

func twoPieces() []rma.Piece {
	return []rma.Piece{{Data: make([]byte, 8)}, {Offset: 16, Data: make([]byte, 8)}}
}

// callsToAPeer are the blocking calls of the API that wait for a peer.
var callsToAPeer = map[string]func(context.Context, *blockingSetup) error{
	"Connect": func(ctx context.Context, s *blockingSetup) error {
		return untilError(func() error {
			e, err := s.n.Connect(ctx, s.to.Address)
			if err == nil {
				<-e.Done()
			}
			return err
		})
	},
	"Ask": func(ctx context.Context, s *blockingSetup) error { return errorOf(s.n.Ask(ctx, s.to, []byte{1})) },
	"AskAsync": func(ctx context.Context, s *blockingSetup) error {
		self, answers := received[*actors.Answer](s.n)
		if err := s.n.AskAsync(ctx, s.to, []byte{1}, self, nil); err != nil {
			return err
		}
		return (<-answers).Err
	},
	"Spawn": func(ctx context.Context, s *blockingSetup) error {
		return errorOf(s.n.Spawn(ctx, s.to.Address, "kind"))
	},
	"SpawnNamed": func(ctx context.Context, s *blockingSetup) error {
		return errorOf(s.n.SpawnNamed(ctx, s.to.Address, "a", "kind"))
	},
	"Dial": func(ctx context.Context, s *blockingSetup) error {
		return errorOf(s.n.Dial(ctx, s.to.Address, "files"))
	},
	"Put":     func(ctx context.Context, s *blockingSetup) error { return s.n.Put(ctx, s.ref, 0, []byte{1}) },
	"Get":     func(ctx context.Context, s *blockingSetup) error { return s.n.Get(ctx, s.ref, 0, []byte{1}) },
	"PutV":    func(ctx context.Context, s *blockingSetup) error { return s.n.PutV(ctx, s.ref, twoPieces()) },
	"GetV":    func(ctx context.Context, s *blockingSetup) error { return s.n.GetV(ctx, s.ref, twoPieces()) },
	"PutTo":   func(ctx context.Context, s *blockingSetup) error { return s.buffer.PutTo(ctx, s.ref, 0) },
	"GetFrom": func(ctx context.Context, s *blockingSetup) error { return s.buffer.GetFrom(ctx, s.ref, 0) },
	"Op.Wait": func(ctx context.Context, s *blockingSetup) error {
		return s.e.StartPut(s.region.Key(), 0, []byte{1}).Wait(ctx)
	},
	"Flush": func(ctx context.Context, s *blockingSetup) error {
		s.e.StartPut(s.region.Key(), 0, []byte{1})
		return s.e.Flush(ctx)
	},
	"Read":  func(_ context.Context, s *blockingSetup) error { return errorOf(io.ReadFull(s.stream, []byte{1})) },
	"Write": func(_ context.Context, s *blockingSetup) error { return errorOf(s.stream.Write(make([]byte, 32<<20))) },
}

// otherBlockingCalls end only with their context or their node.
var otherBlockingCalls = map[string]func(context.Context, *blockingSetup) error{
	"Send": func(ctx context.Context, s *blockingSetup) error {
		return untilError(func() error { return s.n.Send(ctx, s.to, make([]byte, blockSize)) })
	},
	"plain Send": func(_ context.Context, s *blockingSetup) error {
		lost := causes(s.n)
		for len(lost) == 0 {
			s.n.System.Root.Send(s.to, make([]byte, blockSize))
		}
		return <-lost
	},
	"Accept": func(_ context.Context, s *blockingSetup) error { return errorOf(s.service.Accept()) },
	"Lease":  func(ctx context.Context, s *blockingSetup) error { return errorOf(s.pool.Lease(ctx, 1, readWrite)) },
	"CheckPaths": func(ctx context.Context, s *blockingSetup) error {
		return untilError(func() error { return errorOf(s.e.CheckPaths(ctx)) })
	},
}

// absences are the ways in which node 1 stops answering, with or without a session.
var absences = map[string]func(*actorstest.Cluster){
	"silent": func(c *actorstest.Cluster) { c.Partition(1) },
	"killed": func(c *actorstest.Cluster) { c.Kill(1) },
	"silent for long": func(c *actorstest.Cluster) {
		c.Partition(1)
		time.Sleep(3 * actors.DefaultOutageLimit)
	},
	"stopped": func(c *actorstest.Cluster) { _ = c.Stop(1) },
}

func requireNoContextError(t *testing.T, call string, err error) {
	t.Helper()
	require.Error(t, err, call)
	require.NotErrorIs(t, err, context.DeadlineExceeded, call)
	require.NotErrorIs(t, err, context.Canceled, call)
}

func TestEveryBlockingCallEndsWithItsNode(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for absence, begin := range absences {
		for _, calls := range []map[string]func(context.Context, *blockingSetup) error{callsToAPeer, otherBlockingCalls} {
			for name, call := range calls {
				t.Run(absence+"/"+name, func(t *testing.T) {
					onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
						s := prepareBlockingCalls(t, c)
						begin(c)
						result := make(chan error, 1)
						go func() { result <- call(t.Context(), s) }()
						time.Sleep(time.Second)
						_ = s.n.Shutdown(within(t, 5*time.Second)) // it reports the work that was pending
						time.Sleep(time.Millisecond)
						require.Len(t, result, 1, "the call has outlived Shutdown")
						requireNoContextError(t, name, <-result)
					})
				})
			}
		}
	}
}

func TestCallWithTimeLeftMatchesNoContextError(t *testing.T) {
	for absence, begin := range absences {
		t.Run(absence, func(t *testing.T) {
			onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				s := prepareBlockingCalls(t, c)
				begin(c)
				results := make(map[string]chan error)
				for name, call := range callsToAPeer {
					result := make(chan error, 1)
					results[name] = result
					go func() { result <- call(within(t, time.Hour), s) }()
				}
				for name, result := range results {
					requireNoContextError(t, name, <-result)
				}
				require.True(t, os.IsTimeout(callsToAPeer["Dial"](t.Context(), s)), "as a TCP dial to a dead host is")
				require.ErrorIs(t, callsToAPeer["Ask"](within(t, time.Second), s), context.DeadlineExceeded)
			})
		})
	}
}
