//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"runtime"
	"syscall"
	"testing"
	"unsafe"
	"weak"

	"github.com/ebitengine/purego"
	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// returning makes a library function with a fixed result.
func returning(result uintptr) uintptr { return purego.NewCallback(func() uintptr { return result }) }

// fakeObject stands for a structure that the library owns.
var fakeObject [64]byte

func TestAFailedDeregistrationKeepsTheMemory(t *testing.T) {
	for errno, freedByClose := range map[syscall.Errno]bool{syscall.EBUSY: false, syscall.EIO: true} {
		card := &Card{lib: &library{register: returning(uintptr(unsafe.Pointer(&fakeObject))), deregister: returning(uintptr(errno))}}
		m, err := card.Register(make([]byte, 1<<20), RemoteWrite)
		require.NoError(t, err)
		buffer := weak.Make(&m.buf[0])
		require.ErrorIs(t, m.Release(), errno)
		collected := func() bool {
			runtime.GC() // a leaked Pinner panics in its finalizer
			runtime.GC()
			return buffer.Value() == nil
		}
		require.False(t, collected())
		require.NoError(t, card.Close())
		require.Equal(t, freedByClose, collected())
	}
}

func TestTheInlineSizeIsProbed(t *testing.T) {
	for _, limit := range []uint32{128, 101, 96, 48, 0} {
		q := &Queue{card: &Card{lib: &library{createQP: purego.NewCallback(func(_ uintptr, init *queueInit) uintptr {
			if init.maxInline > limit {
				return 0
			}
			return 1
		})}}}
		require.NoError(t, q.create())
		require.EqualValues(t, limit, q.inline)
	}
}

func TestAddressVectors(t *testing.T) {
	q := &Queue{path: path{port: Port{Port: 1, GIDIndex: 3}, fabric: rail.Fabric{ServiceLevel: 5}}}
	require.Equal(t, address{lid: 9, sl: 5, port: 1}, q.addressOf(Remote{LID: 9}), "plain InfiniBand has no GRH")
	require.EqualValues(t, 1, q.addressOf(Remote{Global: true}).global)
	q.port.flags = portNeedsGRH
	require.EqualValues(t, 1, q.addressOf(Remote{}).global)
	q.path.fabric.DSCP = 26
	require.Equal(t, route{gid: GID{1}, index: 3, hopLimit: hopLimit, class: 104}, q.addressOf(Remote{GID: GID{1}}).route)
}
