package actors_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// localAndRemote runs a test twice: with memory on node 0 itself, and on a node that it has never contacted.
func localAndRemote(t *testing.T, test func(t *testing.T, caller, owner *actorstest.Node)) {
	t.Helper()
	for name, owner := range map[string]int{"local": 0, "remote": 1} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) { test(t, c.Node(0), c.Node(owner)) })
		})
	}
}

func referred(t *testing.T, n *actorstest.Node, size int, rights rma.Rights) (*rma.Region, rma.Ref) {
	t.Helper()
	region, err := n.Register(bytes.Repeat([]byte{'.'}, size), rights)
	require.NoError(t, err)
	return region, n.Ref(region)
}

func TestOperationsStayInsideTheRef(t *testing.T) {
	localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
		region, whole := referred(t, owner, 12, readWrite)
		ref, err := whole.Slice(2, 8)
		require.NoError(t, err)
		ctx, got := t.Context(), make([]byte, 4)
		require.NoError(t, caller.Put(ctx, ref, 1, []byte("ab")))
		require.NoError(t, caller.PutV(ctx, ref, []rma.Piece{{Offset: 7, Data: []byte("z")}, {Offset: 4, Data: []byte("cd")}}))
		require.NoError(t, caller.Get(ctx, ref, 2, got))
		require.Equal(t, "b.cd", string(got))
		require.NoError(t, caller.GetV(ctx, ref, []rma.Piece{{Offset: 7, Data: got[:1]}, {Offset: 0, Data: got[1:]}}))
		require.Equal(t, "z.ab", string(got))

		require.ErrorIs(t, caller.Put(ctx, ref, 7, []byte("xx")), rma.ErrBounds)
		require.ErrorIs(t, caller.Get(ctx, ref, 1<<64-1, got), rma.ErrBounds)
		require.ErrorIs(t, caller.PutV(ctx, ref, []rma.Piece{{Data: got}, {Offset: 3, Data: got}}), rma.ErrOverlap)
		require.ErrorIs(t, caller.Put(ctx, nil, 0, got), rma.ErrMalformed)
		require.NoError(t, region.Revoke())
		require.Equal(t, "...ab.cd.z..", string(region.Bytes()))
	})
}

func TestLocalOperationsMayOverlap(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		const size = 1 << 20
		n := c.Node(0)
		buf := lease(t, newPool(t, n, 2*size), 2*size)
		memory := buf.Bytes()
		inner, err := n.Register(memory[100:], readWrite)
		require.NoError(t, err)
		for start, ref := range map[int]rma.Ref{0: buf.Ref(), 100: n.Ref(inner)} {
			for _, at := range []int{0, 199, 201, size / 2} {
				local, target := memory[at:][:size], memory[200:][:size]
				_, _ = rand.Read(memory)
				want := bytes.Clone(local)
				require.NoError(t, n.Put(t.Context(), ref, uint64(200-start), local))
				require.True(t, bytes.Equal(want, target), "put from %d", at)

				_, _ = rand.Read(memory)
				want = bytes.Clone(target)
				require.NoError(t, n.Get(t.Context(), ref, uint64(200-start), local))
				require.True(t, bytes.Equal(want, local), "get to %d", at)
			}
		}
		swap := []rma.Piece{{Data: memory[size:]}, {Offset: size, Data: memory[:size]}}
		want := slices.Concat(memory[size:], memory[:size])
		require.NoError(t, n.PutV(t.Context(), buf.Ref(), swap))
		require.True(t, bytes.Equal(want, memory))
		want = slices.Concat(memory[size:], memory[:size])
		require.NoError(t, n.GetV(t.Context(), buf.Ref(), swap))
		require.True(t, bytes.Equal(want, memory))
	})
}

func TestRefErrorsDoNotDependOnWhereTheMemoryIs(t *testing.T) {
	localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
		notified, got := received[[]byte](owner)
		notify, data := rma.Notify(owner.PID(notified.Id), []byte{1}), make([]byte, 1<<20)
		region, ref := referred(t, owner, len(data), rma.RemoteWrite)
		_, readOnly := referred(t, owner, len(data), rma.RemoteRead)
		forged, err := ref.Fields()
		require.NoError(t, err)
		forged.Key = rma.NewKey(rma.KeyConfig{Region: forged.Key.Region(), Len: forged.Len, Rights: readWrite})
		truncated, err := caller.Alloc(len(data))
		require.NoError(t, err)
		require.NoError(t, unix.Mprotect(truncated[len(data)/2:], unix.PROT_NONE))
		ctx := t.Context()

		require.ErrorIs(t, caller.Get(ctx, ref, 0, data), rma.ErrRights)
		require.ErrorIs(t, caller.Put(ctx, readOnly, 0, data, notify), rma.ErrRights)
		require.ErrorIs(t, caller.Put(ctx, forged.Ref(), 0, data, notify), rma.ErrUnknownRegion)
		require.ErrorIs(t, caller.Put(ctx, ref, 0, truncated, notify), rma.ErrFault)
		require.ErrorIs(t, caller.Put(ctx, ref, 0, data, rma.Notify(actor.NewPID("elsewhere:1", "x"), data[:1])), endpoint.ErrWrongNode)
		err = caller.Put(within(t, 0), ref, 0, data, notify)
		require.ErrorIs(t, err, rma.ErrCanceled)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, region.Revoke())
		require.ErrorIs(t, caller.Put(ctx, ref, 0, data, notify), rma.ErrRevoked)
		require.ErrorIs(t, caller.Put(ctx, ref, 0, nil, notify), rma.ErrRevoked)
		require.NoError(t, caller.Shutdown(ctx))
		require.ErrorIs(t, caller.Get(ctx, readOnly, 0, data), rma.ErrShutdown)
		synctest.Wait()
		require.Empty(t, got)
	})
}

func TestNotifiedActorAnswersItsSender(t *testing.T) {
	localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
		region, ref := referred(t, owner, 5, readWrite)
		reader := serving(owner, func(ctx actor.Context, _ []byte) { ctx.Respond(bytes.Clone(region.Bytes())) })
		future := actor.NewFuture(caller.System, time.Minute)
		commit := &actor.MessageEnvelope{Message: []byte{1}, Sender: future.PID()}
		require.NoError(t, caller.Put(t.Context(), ref, 0, []byte("hello"), rma.Notify(reader, commit)))
		reply, err := future.Result()
		require.NoError(t, err)
		require.Equal(t, []byte("hello"), reply)
	})
}

func TestFutureOfANotificationFailsWithItsSession(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		_, ref := referred(t, c.Node(1), 1, readWrite)
		silent := serving(c.Node(1), func(actor.Context, []byte) {})
		future := actor.NewFuture(c.Node(0).System, time.Hour)
		commit := &actor.MessageEnvelope{Message: []byte{1}, Sender: future.PID()}
		require.NoError(t, c.Node(0).Put(t.Context(), ref, 0, []byte{1}, rma.Notify(silent, commit)))
		c.Partition(1)
		require.ErrorIs(t, future.Wait(), rma.ErrOutcomeUnknown)
	})
}

func TestRefTravelsAsAMessageAndInsideJSON(t *testing.T) {
	type grant struct {
		Ref rma.Ref
		Key rma.Key
	}
	withJSON := func(c *actors.Config) { c.JSONTypes = map[string]any{"grant": &grant{}} }
	onCluster(t, 2, withJSON, func(t *testing.T, c *actorstest.Cluster) {
		a, b := c.Node(0), c.Node(1)
		region, ref := referred(t, a, 3, readWrite)
		plain, refs := received[rma.Ref](b)
		nested, grants := received[*grant](b)
		a.System.Root.Send(b.PID(plain.Id), ref)
		a.System.Root.Send(b.PID(nested.Id), &grant{ref, region.Key()})
		e, err := b.Connect(t.Context(), a.Address())
		require.NoError(t, err)
		g := <-grants
		for i, r := range []rma.Ref{<-refs, g.Ref, e.Ref(g.Key)} {
			require.NoError(t, b.Put(t.Context(), r, uint64(i), []byte{'a' + byte(i)}))
		}
		require.NoError(t, region.Revoke())
		require.Equal(t, "abc", string(region.Bytes()))
	})
}

func TestRefOfARestartedNode(t *testing.T) {
	onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
		_, stale := referred(t, c.Node(1), 1, readWrite)
		c.Kill(1)
		successor := c.Restart(1)
		region, fresh := referred(t, successor, 1, readWrite)
		require.NoError(t, c.Node(0).Put(t.Context(), fresh, 0, []byte{'x'}), "node 0 still had a session with the predecessor")
		for i := range 3 {
			err := c.Node(i).Put(t.Context(), stale, 0, []byte{'y'})
			require.ErrorIs(t, err, rma.ErrPeerRestarted, "node %d", i)
			require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		}
		require.NoError(t, region.Revoke())
		require.Equal(t, "x", string(region.Bytes()))
	})
}

func TestFreeRefusesMemoryOfAPutThatWaitsToConnect(t *testing.T) {
	onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		_, ref := referred(t, c.Node(1), 1, readWrite)
		source, err := c.Node(0).Alloc(1)
		require.NoError(t, err)
		c.Partition(1)
		result := make(chan error)
		go func() { result <- c.Node(0).Put(within(t, time.Second), ref, 0, source) }()
		synctest.Wait()
		require.ErrorIs(t, c.Node(0).Free(source), actors.ErrInUse)
		err = <-result
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, rma.ErrCanceled)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.NoError(t, c.Node(0).Free(source))
	})
}

// The gets overlap, so some reply is always in flight. One of them begins at every stage of the session's end.
func TestShutdownBesideAStreamOfGets(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for offset := range 20 {
		bubble.Test(t, func(t *testing.T) {
			c := actorstest.New(t, 2, actorstest.Links(20*time.Millisecond, 0))
			_, ref := referred(t, c.Node(1), 32<<10, readWrite)
			client := c.Node(0)
			require.NoError(t, client.Get(t.Context(), ref, 0, make([]byte, 1)))
			const gets = 100
			results := make(chan error, gets)
			for i := range gets {
				time.AfterFunc(time.Duration(i)*10*time.Millisecond+time.Duration(offset)*500*time.Microsecond, func() {
					results <- client.Get(within(t, 5*time.Second), ref, 0, make([]byte, 32<<10))
				})
			}
			time.Sleep(200 * time.Millisecond)
			began := time.Now()
			require.NoError(t, c.Node(1).Shutdown(t.Context()))
			require.Less(t, time.Since(began), 400*time.Millisecond)
			for range gets {
				require.NotErrorIs(t, <-results, context.DeadlineExceeded)
			}
		})
	}
}
