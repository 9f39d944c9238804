//go:build fakehca

package fakehca

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// pieceSize is a small max_mr_size that still fits the buffers of a connection.
const pieceSize = 4 * mib

// exchange puts random bytes at an offset of a region and gets them back.
func (p *pair) exchange(region *rma.Region, offset int, from, into []byte) {
	p.t.Helper()
	_, _ = rand.Read(from)
	require.NoError(p.t, p.Put(deadline(p.t), region.Key(), uint64(offset), from))
	require.True(p.t, bytes.Equal(from, region.Bytes()[offset:][:len(from)]), "the put at %d", offset)
	require.NoError(p.t, p.Get(deadline(p.t), region.Key(), uint64(offset), into))
	require.True(p.t, bytes.Equal(from, into), "the get at %d", offset)
}

// awaitInPlace repeats an exchange until devices 0 and 1 have moved all of its put and most of its get.
func (p *pair) awaitInPlace(region *rma.Region, offset int, from, into []byte) {
	p.t.Helper()
	eventually(p.t, "the devices move the data", func() bool {
		written, read := device(1).since("written_bytes"), device(0).since("read_bytes")
		p.exchange(region, offset, from, into)
		return written() == int64(len(from)) && read() >= int64(len(into)-32*kib)
	})
}

func TestLargeRegionIsPinnedOnceForAllPeers(t *testing.T) {
	for _, limit := range []int64{-1, 2 * gib} {
		t.Run(fmt.Sprint("max_mr_size=", limit), func(t *testing.T) {
			device(1).set(t, "max_mr_size", limit)
			device(3).set(t, "max_mr_size", limit)
			first, second := device(1).since("registered_bytes"), device(3).since("registered_bytes")
			memory := untouched(t, 8*gib)
			server := start(t, steady, device(1).rail(), device(3).rail())
			region := server.register(t, memory, readWrite)
			for range 4 {
				p := &pair{t: t, a: start(t, steady, device(0).rail(), device(2).rail()), b: server}
				var err error
				p.Endpoint, err = p.a.Connect(deadline(t), server.Address())
				require.NoError(t, err)
				p.awaitRails(2)
				p.awaitWrites(region.Key(), make([]byte, 4*mib), 1, 3)
				for _, offset := range []int{2*gib - 1, 4*gib - 300*kib, 6*gib - mib + 1, 8*gib - mib} {
					p.exchange(region, offset, make([]byte, mib), make([]byte, mib))
				}
				require.Zero(t, p.restarts())
			}
			t.Logf("the ports have registered %d and %d MiB, without a reconnect", first()/mib, second()/mib)
			require.InDelta(t, 8*gib, first(), 16*mib)
			require.InDelta(t, 8*gib, second(), 16*mib)
			require.InDelta(t, 16*gib, server.Snapshot().RDMA.PinnedBytes, 32*mib)
			require.NoError(t, region.Revoke())
			require.Less(t, server.Snapshot().RDMA.PinnedBytes, uint64(32*mib))
		})
	}
}

func TestTransfersCrossPiecesAtBothEnds(t *testing.T) {
	const size = 256 * kib
	eachModel(t, func(t *testing.T) {
		device(0).set(t, "max_mr_size", pieceSize)
		device(1).set(t, "max_mr_size", pieceSize+5)
		memory := untouched(t, 300*pieceSize)[3:] // more windows than are in stock, or can be bound at once
		p := connect(t, steady, 1)
		region := p.b.register(t, memory, readWrite)
		local := p.a.register(t, make([]byte, 3*pieceSize), rma.RemoteRead).Bytes()
		p.awaitInPlace(region, 299*pieceSize-100*kib, local[pieceSize-50*kib:][:size], local[2*pieceSize-150*kib:][:size])
		before := []int{0, 1, 32, 65, 100 * kib, size - 32, size - 1, size}
		for _, far := range before {
			for _, near := range before {
				p.exchange(region, pieceSize-far, local[pieceSize-near:][:size], local[2*pieceSize-near:][:size])
			}
		}
		require.Zero(t, p.restarts())
	})
}

func TestSubregionCrossesPieces(t *testing.T) {
	device(1).set(t, "max_mr_size", pieceSize)
	p := connect(t, steady, 1)
	parent := p.b.register(t, make([]byte, 2*pieceSize), readWrite)
	local := p.a.register(t, make([]byte, 2*mib), rma.RemoteRead).Bytes()
	sub, err := parent.Sub(pieceSize-300*kib, mib, readWrite)
	require.NoError(t, err)
	p.awaitInPlace(sub, 0, local[:mib], local[mib:])
	require.NoError(t, sub.Revoke())
	clear(parent.Bytes())
	require.ErrorIs(t, p.Put(deadline(t), sub.Key(), 512*kib, filled(64*kib, 1)), rma.ErrRevoked)
	require.Zero(t, bytes.Count(parent.Bytes(), []byte{1}))
}

func TestFailedPieceUnpinsTheOthers(t *testing.T) {
	device(1).set(t, "max_mr_size", pieceSize)
	memory := untouched(t, 3*pieceSize)
	require.NoError(t, syscall.Mprotect(memory[2*pieceSize:], syscall.PROT_READ))
	p := connect(t, steady, 1)
	before := p.b.Snapshot().RDMA.PinnedBytes
	p.exchange(p.b.register(t, memory, readWrite), 0, make([]byte, mib), make([]byte, mib))
	eventually(t, "the registration has failed, and left nothing pinned", func() bool {
		s := p.b.Snapshot().RDMA
		return s.RegistrationFailures > 0 && s.PinnedBytes == before
	})
}

func TestRevokeOfAPartlyOpenedRegionWaitsForNoPeer(t *testing.T) {
	memory := untouched(t, 64*gib)
	p := connect(t, steady, 1)
	p.awaitWrites(p.b.register(t, make([]byte, mib), readWrite).Key(), make([]byte, mib), 1)
	device(1).refuse(t, "alloc_mw", syscall.ENOMEM)
	region := p.b.register(t, memory, readWrite)
	eventually(t, "the spare windows are used up", func() bool {
		p.exchange(region, 62*gib-kib, make([]byte, mib), make([]byte, mib))
		return p.b.Snapshot().RDMA.Copied.NoWindow > 0
	})
	device(0).set(t, "unplugged", 1)
	require.NoError(t, region.Revoke())
	require.Less(t, p.b.Snapshot().RDMA.PinnedBytes, uint64(gib))
}
