package nics

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/wire"
)

const removeAfter = 10 * time.Second

// fixture is a Tracker's surroundings: a fake host on an in-memory network.
type fixture struct {
	rail.Kind
	host      atomic.Pointer[rail.Host]
	listenErr atomic.Pointer[error]
	scans     atomic.Int32
	serving   atomic.Int32
	changed   chan []string
}

func newFixture(nics ...string) *fixture {
	f := &fixture{Kind: railtest.NewNetwork().Kind(), changed: make(chan []string, 16)}
	f.setNICs(nics...)
	return f
}

// setNICs replaces the host's NICs, each given like "eth0 10.0.0.1/24".
func (f *fixture) setNICs(nics ...string) {
	var host rail.Host
	for _, text := range nics {
		name, address, _ := strings.Cut(text, " ")
		prefix := netip.MustParsePrefix(address)
		host.Addresses = append(host.Addresses, rail.LocalAddress{Card: name, Prefix: prefix})
		host.Cards = append(host.Cards, rail.Device{Name: name, Usable: true, Up: true, Addresses: []netip.Prefix{prefix}})
	}
	f.host.Store(&host)
}

func (f *fixture) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	if err := f.listenErr.Swap(nil); err != nil {
		return nil, *err
	}
	return f.Kind.Listen(ctx, b)
}

// failNextListen makes one call of Listen fail.
func (f *fixture) failNextListen(err error) { f.listenErr.Store(&err) }

func (f *fixture) open(t *testing.T, bindings ...rail.Binding) (*Tracker, error) {
	var group sync.WaitGroup
	began := time.Now()
	tracker, err := Open(t.Context(), Config{
		Bindings: bindings, Kinds: map[string]rail.Kind{rail.KindTCP: f}, RemoveAfter: removeAfter,
		Look: func() (rail.Host, error) {
			f.scans.Add(1)
			return *f.host.Load(), nil
		},
		Serve: func(l rail.Listener, _ string) {
			f.serving.Add(1)
			defer f.serving.Add(-1)
			_, _ = l.Accept() // no test connects, so this returns when the listener is closed
		},
		Changed: func(returned []string) { f.changed <- returned },
		Go:      group.Go, Now: func() time.Duration { return time.Since(began) },
		Events: rail.NewEvents(), Log: zap.NewNop(),
	})
	if err == nil {
		t.Cleanup(func() {
			tracker.Close()
			group.Wait()
		})
	}
	return tracker, err
}

func (f *fixture) start(t *testing.T, bindings ...rail.Binding) *Tracker {
	tracker, err := f.open(t, bindings...)
	require.NoError(t, err)
	tracker.Start()
	tracker.CatchUp()
	advance(scanDelay)
	return tracker
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestNewNICGetsAListenerAndOldSnapshotsStayUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture("eth0 10.0.0.1/24")
		tracker := f.start(t)
		before := tracker.Snapshot()
		f.setNICs("eth0 10.0.0.1/24", "eth1 10.0.1.1/24")
		tracker.Rescan()
		require.Empty(t, <-f.changed)
		synctest.Wait()
		after := tracker.Snapshot()
		require.Len(t, before.Devices, 1)
		require.Len(t, after.Devices, 2)
		require.Equal(t, before.Serial+1, after.Serial)
		require.Equal(t, "eth1", after.Addresses[after.Index(after.Bindings[1].Address)].NIC)
		require.True(t, after.IsLocal("10.0.1.1:9"))
		require.False(t, before.IsLocal("10.0.1.1:9"))
		require.EqualValues(t, 2, f.serving.Load())
	})
}

func TestMissingNICKeepsItsListenerUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		both := []string{"eth0 10.0.0.1/24", "eth1 10.0.1.1/24"}
		f := newFixture(both...)
		tracker := f.start(t)
		change := func(nics ...string) []string {
			f.setNICs(nics...)
			tracker.Rescan()
			return <-f.changed
		}
		second := tracker.Snapshot().Bindings[1].Address
		require.Empty(t, change(both[0]))
		require.Error(t, tracker.Snapshot().Missing[1])
		require.Len(t, tracker.Snapshot().Warnings(), 1)
		require.Equal(t, []string{second}, change(both...))
		require.EqualValues(t, 1, tracker.Snapshot().Serial, "peers need not hear of a short absence")

		change(both[0])
		advance(removeAfter - time.Millisecond)
		require.EqualValues(t, 2, f.serving.Load())
		advance(2 * scanDelay)
		require.EqualValues(t, 1, f.serving.Load())
		require.Equal(t, -1, tracker.Snapshot().Index(second))
		require.EqualValues(t, 2, tracker.Snapshot().Serial)
	})
}

func TestBurstOfNotificationsCostsOneScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture("eth0 10.0.0.1/24")
		tracker := f.start(t)
		before := f.scans.Load()
		for range 100 {
			tracker.Rescan()
		}
		advance(time.Minute)
		require.Equal(t, before+1, f.scans.Load())
		require.Empty(t, f.changed, "nothing has changed")
	})
}

func TestUnboundFirstAddressStillNamesTheNodeAndIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture("eth0 10.0.0.1/24", "eth1 10.0.1.1/24")
		f.failNextListen(syscall.EADDRNOTAVAIL)
		tracker, err := f.open(t, rail.TCP("10.0.0.1:7400"), rail.TCP("10.0.1.1:7400"))
		require.NoError(t, err)
		require.Equal(t, "10.0.0.1:7400", tracker.DefaultAddress())
		require.Len(t, tracker.Snapshot().Warnings(), 1)

		f.failNextListen(syscall.EADDRNOTAVAIL)
		tracker.Start()
		tracker.CatchUp()
		advance(retryDelay)
		require.Len(t, tracker.Snapshot().Devices, 1)
		advance(2 * scanDelay)
		require.Len(t, tracker.Snapshot().Devices, 2)
		require.Empty(t, tracker.Snapshot().Warnings())
	})
}

func TestOpenFailsIfAnotherProcessHasTheFirstAddress(t *testing.T) {
	f := newFixture("eth0 10.0.0.1/24", "eth1 10.0.1.1/24")
	f.failNextListen(syscall.EADDRINUSE)
	_, err := f.open(t, rail.TCP("10.0.0.1:7400"), rail.TCP("10.0.1.1:7400"))
	require.ErrorIs(t, err, syscall.EADDRINUSE)
}

func TestHostWithoutNICsListensOnLoopback(t *testing.T) {
	tracker, err := newFixture().open(t)
	require.NoError(t, err)
	require.Contains(t, tracker.DefaultAddress(), "127.0.0.1:")
}

func TestPinnedListenerOpensOnDemandAndClosesWithTheTracker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture("eth0 10.0.0.1/24")
		tracker := f.start(t)
		a := tracker.Snapshot().Addresses[0]
		require.Zero(t, tracker.PinnedPort(a, false))
		port := tracker.PinnedPort(a, true)
		require.NotZero(t, port)
		require.Equal(t, port, tracker.PinnedPort(a, false), "it stays open for other peers")

		device, pinned := tracker.Arrival(netip.AddrPortFrom(a.Subnet.Addr(), port).String())
		require.Equal(t, a.Bound, device)
		require.True(t, pinned)
		_, pinned = tracker.Arrival(a.Bound)
		require.False(t, pinned)

		tracker.Close()
		synctest.Wait()
		require.Zero(t, f.serving.Load())
		require.Zero(t, tracker.PinnedPort(a, true))
	})
}

func TestNICsThatNoHandshakeCouldListAreLeftOutWithAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nics []string
		for i := range wire.MaxDevices + 1 {
			nics = append(nics, fmt.Sprintf("eth%d 10.%d.%d.1/24", i, i/256, i%256))
		}
		now := newFixture(nics...).start(t).Snapshot()
		require.Len(t, now.Devices, wire.MaxDevices)
		require.Len(t, now.Warnings(), 1)
		require.ErrorIs(t, now.Warnings()[0].Cause, errTooManyDevices)
	})
}
