package actors_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// The links need 670 ms for the vector, and 3 ms for the short transfer.
func TestShortTransferPassesAVector(t *testing.T) {
	const size = 16 << 20
	local, remote := make([]byte, size), make([]byte, 2*size)
	for _, kind := range []rma.OpKind{rma.PutOp, rma.GetOp} {
		for _, piece := range []int{256, 4 << 10, 64 << 10} {
			t.Run(fmt.Sprint(kind, " ", piece), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := actorstest.New(t, 2, actorstest.Links(200*time.Microsecond, 100e6/8))
					region, err := c.Node(0).Register(remote, readWrite)
					require.NoError(t, err)
					ref, long, short := c.Node(0).Ref(region), c.Node(1).PutV, c.Node(1).Put
					if kind == rma.GetOp {
						long, short = c.Node(1).GetV, c.Node(1).Get
					}
					var pieces []rma.Piece
					for at := 0; at < size; at += piece {
						pieces = append(pieces, rma.Piece{Offset: uint64(at), Data: local[at:][:piece]})
					}
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					result := make(chan error, 1)
					go func() { result <- long(ctx, ref, pieces) }()
					for range 4 {
						time.Sleep(50 * time.Millisecond)
						began := time.Now()
						require.NoError(t, short(ctx, ref, size, make([]byte, 64<<10)))
						require.Less(t, time.Since(began), 40*time.Millisecond)
					}
					cancel()
					require.ErrorIs(t, <-result, rma.ErrCanceled)
				})
			})
		}
	}
}
