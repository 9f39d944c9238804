//go:build guest

package verbs_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// Each transfer crosses windows and registrations of the target, and registrations of the initiator.
const windowSize, registrationSize, transferSize, transferOffset = 64 << 10, 128 << 10, 256 << 10, 30_001

func startNode(t *testing.T, device string, private bool) *actors.Node {
	cfg := actors.Config{Rails: []rail.Binding{rail.Verbs(device, 1)}, Insecure: true}
	cfg.Health = rail.HealthConfig{Floor: 20 * time.Second, Ceiling: 20 * time.Second}
	cfg.RDMA.PrivateDomains = private
	node, err := actors.Start(actors.NewSystem(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Shutdown(context.Background())) })
	return node
}

func TestGuestPieces(t *testing.T) {
	verbs.LimitPieces(t, windowSize, registrationSize)
	for _, private := range []bool{false, true} {
		t.Run(fmt.Sprint("private=", private), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			a, b := startNode(t, "rxe0", private), startNode(t, "rxe0b", private)
			e, err := a.Connect(ctx, b.Address())
			require.NoError(t, err)
			local, err := a.Register(make([]byte, 2*transferSize), rma.RemoteRead)
			require.NoError(t, err)
			from, into := local.Bytes()[:transferSize], local.Bytes()[transferSize:]
			memory := make([]byte, transferOffset+transferSize)
			for round := range 3 {
				region, err := b.Register(memory, rma.RemoteRead|rma.RemoteWrite)
				require.NoError(t, err)
				restarts := e.Rails()[0].Restarts
				for inPlace := uint64(0); inPlace < 2*transferSize*9/10; {
					before := a.Snapshot().RDMA.ZeroCopyBytes
					_, _ = rand.Read(from)
					require.NoError(t, e.Put(ctx, region.Key(), transferOffset, from))
					require.NoError(t, e.Get(ctx, region.Key(), transferOffset, into))
					require.True(t, bytes.Equal(from, memory[transferOffset:]) && bytes.Equal(from, into))
					inPlace = a.Snapshot().RDMA.ZeroCopyBytes - before
				}
				require.Equal(t, restarts, e.Rails()[0].Restarts)
				interruptPuts(ctx, t, e, region, from, time.Duration(round)*time.Millisecond)
			}
		})
	}
}

// interruptPuts cancels one put and revokes the region under another. Neither may write afterwards.
func interruptPuts(ctx context.Context, t *testing.T, e *endpoint.Endpoint, region *rma.Region, data []byte, after time.Duration) {
	memory := region.Bytes()
	canceled := e.StartPut(region.Key(), transferOffset, data)
	time.Sleep(after)
	require.NoError(t, canceled.Cancel(ctx))
	clear(memory)
	require.NoError(t, e.Get(ctx, region.Key(), 0, make([]byte, 1)))
	require.Equal(t, len(memory), bytes.Count(memory, []byte{0}), "bytes landed after Cancel")

	revoked := e.StartPut(region.Key(), transferOffset, data)
	time.Sleep(after)
	require.NoError(t, region.Revoke())
	clear(memory)
	require.ErrorIs(t, e.Put(ctx, region.Key(), transferSize, data[:transferOffset]), rma.ErrRevoked)
	t.Logf("canceled: %v; revoked: %v", canceled.Err(), revoked.Wait(ctx))
	require.Equal(t, len(memory), bytes.Count(memory, []byte{0}), "bytes landed after Revoke")
}
