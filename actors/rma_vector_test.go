package actors

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

func TestVectoredOperationsByMessage(t *testing.T) { virtually(t, testVectoredOperationsByMessage) }

func testVectoredOperationsByMessage(t *testing.T) {
	a, b := node(t), node(t)
	_, notified := b.inbox(t, "notified")
	e, err := a.Connect(testContext(t), b.Address())
	require.NoError(t, err)
	region, err := b.Register([]byte("........"), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(t, err)
	ask := func(message any) error {
		done, err := a.sys.Root.RequestFuture(e.PID(), message, patience).Result()
		require.NoError(t, err)
		return done.(*rma.Done).Err
	}
	put := func(data string, first, second uint64) error {
		return ask(rma.PutV{Key: region.Key(), Pieces: []rma.Piece{{Offset: first, Data: []byte(data)}, {Offset: second, Data: []byte(data)}},
			Options: []rma.Option{rma.Notify(b.at("notified"), text(data))}})
	}
	require.ErrorIs(t, put("no", 0, 7), rma.ErrBounds)
	require.ErrorIs(t, put("no", 0, 1), rma.ErrOverlap)
	require.NoError(t, put("ok", 6, 2))
	require.Equal(t, "ok", textOf(t, next(t, notified, "the only notification").message))
	require.Equal(t, "..ok..ok", string(region.Bytes()))

	got := make([]byte, 2)
	require.NoError(t, ask(&rma.GetV{Key: region.Key(), Pieces: []rma.Piece{{Offset: 7, Data: got[:1]}, {Offset: 2, Data: got[1:]}}}))
	require.Equal(t, "ko", string(got))
	require.NoError(t, region.Revoke())
	require.ErrorIs(t, put("no", 0, 4), rma.ErrRevoked)
	require.Empty(t, notified)
}

// BenchmarkVectored reports the median rate of 1024 scattered pieces of 4 KiB, in random order, over that of a contiguous 4 MiB.
func BenchmarkVectored(b *testing.B) {
	const count, size, repeats = 1024, 4 << 10, 20
	near, far, ctx := node(b), node(b), b.Context()
	e, err := near.Connect(ctx, far.Address())
	require.NoError(b, err)
	region, err := far.Register(make([]byte, 2*count*size), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(b, err)
	local, key := slices.Repeat([]byte{1}, 2*count*size), region.Key()
	var pieces []rma.Piece
	for from, to := range rand.Perm(count) {
		pieces = append(pieces, rma.Piece{Offset: uint64(2 * to * size), Data: local[2*from*size:][:size]})
	}
	seconds := func(op func() error) float64 {
		start := time.Now()
		for range repeats {
			require.NoError(b, op())
		}
		return time.Since(start).Seconds()
	}
	compare := func(name string, contiguous, vectored func() error) {
		b.Run(name, func(b *testing.B) {
			var ratios []float64
			for b.Loop() {
				ratios = append(ratios, seconds(contiguous)/seconds(vectored))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "vectored/contiguous")
		})
	}
	compare("put", func() error { return e.Put(ctx, key, 0, local[:count*size]) }, func() error { return e.PutV(ctx, key, pieces) })
	compare("get", func() error { return e.Get(ctx, key, 0, local[:count*size]) }, func() error { return e.GetV(ctx, key, pieces) })
}

// BenchmarkPieces shows how the time and the allocations of both nodes grow with the number of pieces, each of 256 bytes.
func BenchmarkPieces(b *testing.B) {
	const size = 256
	near, far := node(b), node(b)
	region, err := far.Register(slices.Repeat([]byte{1}, 4*size*rma.MaxPieces), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(b, err)
	ref, local := far.Ref(region), slices.Repeat([]byte{1}, size*rma.MaxPieces)
	for kind, move := range []func(context.Context, rma.Ref, []rma.Piece, ...rma.Option) error{rma.PutOp: near.PutV, rma.GetOp: near.GetV} {
		for count := 4096; count <= rma.MaxPieces; count *= 4 {
			pieces := make([]rma.Piece, count)
			for i, slot := range rand.Perm(4 * rma.MaxPieces)[:count] {
				pieces[i] = rma.Piece{Offset: uint64(slot * size), Data: local[i*size:][:size]}
			}
			b.Run(fmt.Sprint(rma.OpKind(kind), "/", count), func(b *testing.B) {
				b.ReportAllocs()
				b.SetBytes(int64(count * size))
				for b.Loop() {
					require.NoError(b, move(b.Context(), ref, pieces))
				}
			})
		}
	}
}
