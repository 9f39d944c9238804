//go:build fakehca

package fakehca

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/rail/verbs"
	"railyard/rma"
)

// mappedFile maps a new file on a disk. /tmp is often in memory, which /var/tmp must not be.
func mappedFile(t *testing.T, size, flags int) []byte {
	file, err := os.CreateTemp("/var/tmp", "railyard")
	require.NoError(t, err)
	defer file.Close()
	require.NoError(t, os.Remove(file.Name()))
	require.NoError(t, file.Truncate(int64(size)))
	return mmap(t, int(file.Fd()), size, unix.PROT_READ|unix.PROT_WRITE, flags)
}

func TestHCANeverWritesToAMappedFile(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		target, destination := mappedFile(t, mib, unix.MAP_SHARED), mappedFile(t, mib, unix.MAP_SHARED)
		p := connect(t, steady, 1)
		written, read := device(1).since("written_bytes"), device(0).since("read_bytes")
		file, plain := p.b.register(t, target, readWrite).Key(), p.b.register(t, filled(mib, 7), rma.RemoteRead).Key()
		p.a.register(t, destination, rma.RemoteRead)
		eventually(t, "the destination is registered", func() bool {
			require.NoError(t, p.Get(deadline(t), plain, 0, destination))
			return p.a.Snapshot().RDMA.Registrations > 0
		})
		for value := range byte(5) {
			p.roundTrip(file, filled(mib, value), destination)
			require.NoError(t, p.Get(deadline(t), plain, 0, destination))
			require.Equal(t, mib, bytes.Count(destination, []byte{7}))
		}
		require.Zero(t, written())
		require.Zero(t, read())
		require.Positive(t, p.b.Snapshot().RDMA.RegistrationFailures)

		other := p.b.register(t, make([]byte, mib), readWrite).Key()
		eventually(t, "the file is a put's source without a copy", func() bool {
			require.NoError(t, p.Put(deadline(t), other, 0, destination))
			return p.a.Snapshot().RDMA.ZeroCopyBytes > 0
		})
	})
}

func TestCardRefusesRemoteWritesToAMappedFile(t *testing.T) {
	file, card := mappedFile(t, mib, unix.MAP_SHARED), openCard(t, 0)
	_, err := card.Register(file, verbs.RemoteWrite)
	require.ErrorContains(t, err, "shared mapping of a disk file")
	m, err := card.Register(file, verbs.RemoteRead)
	require.NoError(t, err)
	require.NoError(t, m.Release())
}

func TestHCAWritesToMappingsWithoutWriteback(t *testing.T) {
	const protection = unix.PROT_READ | unix.PROT_WRITE
	tmpfs, err := os.Create("/sys/class/scratch") // run has mounted a tmpfs there
	require.NoError(t, err)
	defer tmpfs.Close()
	require.NoError(t, tmpfs.Truncate(mib))
	memories := [][]byte{
		mappedFile(t, mib, unix.MAP_PRIVATE),
		mmap(t, -1, mib, protection, unix.MAP_SHARED|unix.MAP_ANON),
		mmap(t, int(tmpfs.Fd()), mib, protection, unix.MAP_SHARED),
	}
	p := connect(t, steady, 1)
	for _, memory := range memories {
		p.awaitWrites(p.b.register(t, memory, readWrite).Key(), make([]byte, mib), 1)
	}
}

// The stand-in crashes like mlx5 if a read that fits into a completion names a synthetic address.
func TestShortReadsAvoidApplicationMemory(t *testing.T) {
	for _, scatter := range []int{32, 64} {
		t.Run(fmt.Sprint(scatter), func(t *testing.T) {
			device(0).set(t, "scatter_bytes", int64(scatter))
			a, b := startManager(t, 0, 32*kib), startManager(t, 1, 0)
			from, into := filled(32*kib+scatter, 7), make([]byte, 32*kib+scatter)
			_, err := a.Regions().Register(into, rma.RemoteRead)
			require.NoError(t, err)
			region, err := b.Regions().Register(from, rma.RemoteRead)
			require.NoError(t, err)
			p := &pair{t: t}
			p.Endpoint, err = a.Connect(deadline(t), b.Address())
			require.NoError(t, err)
			p.awaitReads(region.Key(), into, 0)
			clear(into)
			p.awaitReads(region.Key(), into, 0)
			require.Equal(t, from, into)
		})
	}
}

func TestPutDoesNotWaitForRegistration(t *testing.T) {
	for _, call := range []string{"reg_mr", "alloc_mw"} {
		t.Run(call, func(t *testing.T) {
			p := connect(t, steady, 1)
			finish := device(1).set(t, call+".delay_us", forever)
			var ops []*rma.Op
			var key rma.Key
			for range 100 { // more regions than key requests may be open
				key = p.b.register(t, make([]byte, 64*kib), readWrite).Key()
				ops = append(ops, p.StartPut(key, 0, filled(64*kib, 1)))
			}
			for _, op := range ops {
				require.NoError(t, op.Wait(deadline(t)))
			}
			require.Zero(t, p.Stats().FallbackBytes, "no registration has failed")
			finish()
			p.awaitWrites(key, make([]byte, 64*kib), 1)
		})
	}
}

func TestFailoverWaitsForNoCleanup(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		p := withStandby(t)
		region := p.b.register(t, make([]byte, mib), readWrite)
		p.awaitWrites(region.Key(), make([]byte, mib), 1)
		for _, d := range []device{0, 1} {
			for _, call := range []string{"dereg_mr", "dealloc_mw", "destroy_qp", "destroy_cq", "close_device"} {
				d.set(t, call+".delay_us", forever)
			}
		}
		device(1).set(t, "unplugged", 1)
		p.roundTrip(region.Key(), filled(mib, 1), make([]byte, mib))
	})
}

func TestRegistrationsSurviveAReconnect(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		memory := untouched(t, gib)
		p := connect(t, actors.Config{Policy: redial}, 1)
		key, registered := p.b.register(t, memory, readWrite).Key(), device(1).since("registered_bytes")
		for range 3 {
			p.awaitWrites(key, make([]byte, 64*kib), 1)
			restarts, plugIn := p.restarts(), device(1).set(t, "unplugged", 1)
			op := p.StartPut(key, 0, make([]byte, 64*kib))
			eventually(t, "the rail has failed", func() bool { return p.restarts() > restarts })
			plugIn()
			require.NoError(t, op.Wait(deadline(t)))
		}
		p.awaitWrites(key, make([]byte, 64*kib), 1)
		require.EqualValues(t, 1, registered()/gib, "times that the region was pinned")

		require.NoError(t, p.a.Shutdown(deadline(t)))
		eventually(t, "the end of the session has unpinned it", func() bool { return p.b.Snapshot().RDMA.PinnedBytes == 0 })
	})
}

func TestRevokeReportsADeviceThatCannotBeStopped(t *testing.T) {
	for _, stoppable := range []bool{true, false} {
		t.Run(fmt.Sprint("stoppable=", stoppable), func(t *testing.T) {
			p := &pair{t: t, a: start(t, steady, device(6).rail()), b: start(t, steady, device(7).rail())} // they leak a registration
			var err error
			p.Endpoint, err = p.a.Connect(deadline(t), p.b.Address())
			require.NoError(t, err)
			region := p.b.register(t, make([]byte, 64*kib), readWrite)
			p.awaitWrites(region.Key(), make([]byte, 64*kib), 7)
			device(7).refuse(t, "dereg_mr", syscall.EIO)
			if stoppable {
				require.NoError(t, region.Revoke())
				return
			}
			device(7).refuse(t, "modify_qp", syscall.EIO)
			require.ErrorIs(t, region.Revoke(), rma.ErrStillMapped)
		})
	}
}
