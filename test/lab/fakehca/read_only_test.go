//go:build fakehca

package fakehca

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/rma"
)

// readOnly returns a mapping that is filled with a value, and cannot be written.
func readOnly(t *testing.T, size int, value byte) []byte {
	memory := untouched(t, size)
	copy(memory, filled(size, value))
	require.NoError(t, unix.Mprotect(memory, unix.PROT_READ))
	return memory
}

// awaitLeaseRead gets new pooled buffers of b until one is read in place.
func (p *pair) awaitLeaseRead(pool *actors.Pool, into []byte) {
	p.t.Helper()
	read := device(0).since("read_bytes")
	eventually(p.t, "a pooled buffer is read in place", func() bool {
		buf, key := lease(p.t, pool, len(into))
		copy(buf.Bytes(), filled(len(into), 3))
		require.NoError(p.t, p.Get(deadline(p.t), key, 0, into))
		require.Equal(p.t, buf.Bytes(), into)
		require.NoError(p.t, buf.Release())
		return read() > 0
	})
}

func (h *host) alloc(t *testing.T, size int) []byte {
	memory, err := h.Alloc(size)
	require.NoError(t, err)
	return memory
}

func TestReadOnlyMappingIsReadInPlace(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		weights := readOnly(t, mib, 7)
		p := connect(t, steady, 1)
		region, into := p.b.register(t, weights, rma.RemoteRead), p.a.alloc(t, mib)
		p.awaitReads(region.Key(), into, 0)
		require.Equal(t, weights, into)
		require.EqualValues(t, 1, p.b.Snapshot().RDMA.Registrations, "the shared domain keeps no registration that it cannot use")
		require.Zero(t, p.b.Snapshot().RDMA.RegistrationFailures)
		if device(1).get("alloc_mw.errno") == 0 {
			p.awaitLeaseRead(p.b.newPool(t, mib), into[:64*kib])
		}
		require.LessOrEqual(t, p.restarts(), uint64(1))
	})
}

func TestReadOnlyMappingIsSentInPlaceWithoutAReconnect(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		weights := readOnly(t, mib, 7)
		p := connect(t, steady, 1)
		source, target := p.a.register(t, weights, rma.RemoteRead), p.b.register(t, make([]byte, mib), readWrite)
		eventually(t, "a put goes in place", func() bool {
			require.NoError(t, p.Put(deadline(t), target.Key(), 0, weights))
			return p.a.Snapshot().RDMA.ZeroCopyBytes > 0
		})
		require.Equal(t, weights, target.Bytes())
		require.Zero(t, p.restarts())

		back := &pair{t: t} // the peer now reads memory that was registered for local use
		var err error
		back.Endpoint, err = p.b.Connect(deadline(t), p.a.Address())
		require.NoError(t, err)
		back.awaitReads(source.Key(), target.Bytes(), 1)
	})
}

// The memory is reused as soon as Revoke returns, while the peer's NIC is still reading.
func TestRevokeOfReadOnlyMemoryIsABarrier(t *testing.T) {
	memory := untouched(t, mib)
	p := connect(t, actors.Config{Policy: redial}, 1)
	into := p.a.alloc(t, mib)
	for round := range 20 {
		copy(memory, filled(mib, 7))
		require.NoError(t, unix.Mprotect(memory, unix.PROT_READ))
		region := p.b.register(t, memory, rma.RemoteRead)
		p.awaitReads(region.Key(), into, 0)
		fast := device(0).set(t, "packet_us", 50)
		op := p.StartGet(region.Key(), 0, into)
		time.Sleep(time.Duration(round) * 500 * time.Microsecond)
		require.NoError(t, region.Revoke())
		require.NoError(t, unix.Mprotect(memory, unix.PROT_READ|unix.PROT_WRITE))
		copy(memory, filled(mib, 9))
		if op.Wait(deadline(t)) == nil {
			require.Equal(t, mib, bytes.Count(into, []byte{7}))
		}
		require.Zero(t, bytes.Count(into, []byte{9}), "bytes were read after Revoke")
		fast()
	}
}

func TestReadOnlyMemoryDoesNotTakeThePoolsRoom(t *testing.T) {
	weights := readOnly(t, mib, 7)
	cfg := steady
	cfg.RDMA.MaxPinned = 64 * mib // however much is free, other readers may follow
	p := connect(t, cfg, 1)
	pool, into := p.b.newPool(t, 4*mib), p.a.alloc(t, 64*kib)
	p.awaitLeaseRead(pool, into)
	key := p.b.register(t, weights, rma.RemoteRead).Key()
	eventually(t, "the limit is named as the reason for copying", func() bool {
		require.NoError(t, p.Get(deadline(t), key, 0, into))
		require.Equal(t, weights[:len(into)], into)
		return p.b.Snapshot().RDMA.Copied.RegistrationFailed > 0
	})
	p.awaitLeaseRead(pool, into)
	require.Zero(t, p.restarts())
}

func TestReadOnlyMemoryBeyondMemlockCausesNoReconnect(t *testing.T) {
	if !underMemlock(t, 64*kib) {
		return
	}
	weights := readOnly(t, mib, 7)
	p := connect(t, steady, 1)
	key, into := p.b.register(t, weights, rma.RemoteRead).Key(), make([]byte, mib)
	eventually(t, "the limit is named as the reason for copying", func() bool {
		require.NoError(t, p.Get(deadline(t), key, 0, into))
		require.Equal(t, weights, into)
		require.Zero(t, p.restarts())
		return p.b.Snapshot().RDMA.Copied.RegistrationFailed > 0
	})
}

func TestReaderOfReadOnlyMemoryDisturbsNoOtherPeer(t *testing.T) {
	weights := readOnly(t, mib, 7)
	server := start(t, steady, device(1).rail(), device(3).rail())
	reader, other := joinServer(t, server, 0, 2), joinServer(t, server, 4, 6)
	pings := []*load{
		startLoad(t, func() error { return reader.a.ping(server) }),
		startLoad(t, func() error { return other.a.ping(server) }),
	}
	key, into := server.register(t, weights, rma.RemoteRead).Key(), reader.a.alloc(t, mib)
	reader.awaitReads(key, into, 0)
	reader.awaitReads(key, into, 2)
	awaitProgress(t, pings...)
	for _, l := range pings {
		l.stop()
	}
	t.Logf("the slowest call took %v for the reader, and %v for the other peer", pings[0].longest, pings[1].longest)
	require.LessOrEqual(t, reader.restarts(), uint64(2))
	require.Zero(t, other.restarts())
}

// anonymousKiB returns how much of a mapping has been copied into anonymous memory.
func anonymousKiB(t *testing.T, memory []byte) (size int) {
	smaps, err := os.ReadFile("/proc/self/smaps")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(smaps), strings.TrimPrefix(fmt.Sprintf("%p-", memory), "0x"))
	require.True(t, found)
	_, rest, _ = strings.Cut(rest, "Anonymous:")
	_, err = fmt.Sscan(rest, &size)
	require.NoError(t, err)
	return size
}

func TestPrivateMappingIsNotDuplicated(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		p := connect(t, steady, 1)
		into := p.a.alloc(t, 64*kib)
		for _, protection := range []int{unix.PROT_READ, unix.PROT_READ | unix.PROT_WRITE} {
			table := mappedFile(t, 16*mib, unix.MAP_PRIVATE)
			require.NoError(t, unix.Mprotect(table, protection))
			key, before := p.b.register(t, table, rma.RemoteRead).Key(), p.b.Snapshot().RDMA
			eventually(t, "the registration has been tried", func() bool {
				require.NoError(t, p.Get(deadline(t), key, 0, into))
				now := p.b.Snapshot().RDMA
				return now.Copied.RegistrationFailed > before.Copied.RegistrationFailed || now.Registrations > before.Registrations
			})
			require.Zero(t, anonymousKiB(t, table))
		}
		require.Zero(t, p.restarts())

		shared := mappedFile(t, mib, unix.MAP_SHARED)
		require.NoError(t, unix.Mprotect(shared, unix.PROT_READ))
		p.awaitReads(p.b.register(t, shared, rma.RemoteRead).Key(), into, 0)
	})
}
