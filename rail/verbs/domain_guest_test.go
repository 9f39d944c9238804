//go:build guest

package verbs

import (
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

const nearAddress, farAddress = "10.77.0.1", "10.77.0.2"

func (r *carried) conn() *Conn { return r.OneSided.(*Conn) }

func (r *carried) mustExpose(t *testing.T, region *rma.Region) rail.Exposed {
	t.Helper()
	to, err := r.Expose(region)
	require.NoError(t, err)
	require.Eventually(t, func() bool { // a session would send the key behind the bind
		sends, _ := r.conn().out.queue.Open()
		return sends == 0
	}, patience, time.Millisecond)
	return to
}

func bothDomains(t *testing.T, test func(t *testing.T, k *Kind)) {
	t.Run("shared", func(t *testing.T) { test(t, New(Config{})) })
	t.Run("private", func(t *testing.T) { test(t, New(Config{PrivateDomains: true})) })
}

func TestGuestPeersShareARegistrationButNotItsKey(t *testing.T) {
	bothDomains(t, func(t *testing.T, k *Kind) {
		a1, b1 := pairOf(t, k, nearAddress, farAddress)
		a2, b2 := pairOf(t, k, nearAddress, farAddress)
		region, idle := target(t), k.Stats().PinnedBytes
		first := b1.mustExpose(t, region)
		b2.mustExpose(t, region)
		want := map[bool]uint64{false: 1, true: 2}[k.cfg.PrivateDomains]
		require.Equal(t, want*region.Len(), k.Stats().PinnedBytes-idle)

		a2.put(first, []byte("other"))
		require.ErrorIs(t, <-a2.link.fate, rma.ErrAccess)
		require.Zero(t, region.Bytes()[0])
		a1.put(first, []byte("owner"))
		require.NoError(t, <-a1.link.fate, "the other connection's failure is not this one's")
		for _, c := range []*carried{a1, b1, a2, b2} {
			c.Close()
		}
		require.Zero(t, k.Stats().PinnedBytes)
	})
}

// Soft-RoCE does not recycle keys, so the test pairs the old address with the new key.
func TestGuestARecycledKeyDoesNotReachTheSameMemory(t *testing.T) {
	bothDomains(t, func(t *testing.T, k *Kind) {
		a, b := pairOf(t, k, nearAddress, farAddress)
		old := target(t)
		stale := b.mustExpose(t, old)
		require.NoError(t, old.Revoke())
		stale.Key = b.mustExpose(t, regionOf(t, old.Bytes())).Key
		a.put(stale, []byte("late"))
		require.ErrorIs(t, <-a.link.fate, rma.ErrAccess)
		require.Zero(t, old.Bytes()[0])
	})
}

// breakLibrary replaces functions of a connection's library until the test ends.
func breakLibrary(t *testing.T, c *Conn, change func(*library)) {
	card := c.domain.card
	working, broken := card.lib, *card.lib
	change(&broken)
	card.lib = &broken
	t.Cleanup(func() { card.lib = working })
}

func TestGuestAFatalEventEndsConnectionsWithoutCompletions(t *testing.T) {
	k := New(Config{})
	a1, _ := pairOf(t, k, nearAddress, farAddress)
	a2, _ := pairOf(t, k, nearAddress, farAddress)
	breakLibrary(t, a1.conn(), func(l *library) { l.modifyQP = returning(uintptr(syscall.EIO)) })
	a1.conn().domain.dispatch(&EventError{Event: eventCardFatal}, 0)
	require.ErrorIs(t, ended(t, a1.lost, "first"), syscall.ENODEV)
	require.ErrorIs(t, ended(t, a2.lost, "second"), syscall.ENODEV)
	next, _ := pairOf(t, k, nearAddress, farAddress)
	require.NotSame(t, a1.conn().domain, next.conn().domain)
}

func TestGuestAFailedDeregistrationStopsTheQueuePair(t *testing.T) {
	for _, stoppable := range []bool{true, false} {
		_, b := pairOn(t, nearAddress, farAddress)
		region := target(t)
		b.mustExpose(t, region)
		breakLibrary(t, b.conn(), func(l *library) {
			if l.deregister = returning(uintptr(syscall.EIO)); !stoppable {
				l.modifyQP = l.deregister
			}
		})
		if err := region.Revoke(); stoppable {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, rma.ErrStillMapped)
		}
		require.ErrorIs(t, ended(t, b.lost, "whose device failed"), syscall.EIO)
		b.Close()
		runtime.GC()
	}
}

func TestGuestAnUnsupportedBindSwitchesToPrivateDomains(t *testing.T) {
	k, region := New(Config{}), target(t)
	_, b := pairOf(t, k, nearAddress, farAddress)
	b.conn().domain.card.postSend = returning(uintptr(syscall.EOPNOTSUPP))
	_, err := b.Expose(region)
	require.Error(t, err)
	require.ErrorIs(t, ended(t, b.lost, "that cannot bind"), syscall.EOPNOTSUPP)
	a, b := pairOf(t, k, nearAddress, farAddress)
	require.False(t, b.conn().domain.shared)
	a.put(b.mustExpose(t, region), []byte("lands"))
	require.NoError(t, <-a.link.fate)
}

func TestGuestDiscover(t *testing.T) {
	bindings, _ := Discover(rail.WiredAt(7400))
	require.Subset(t, bindings, []rail.Binding{rail.Verbs("rxe0", 1, rail.WiredAt(7400)), rail.Verbs("rxe0b", 1, rail.WiredAt(7400))})
}
