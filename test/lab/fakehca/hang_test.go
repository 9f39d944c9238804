//go:build fakehca

package fakehca

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// The device stays hung until the traffic has been seen to go on, so the short form needs no clock.
func TestHungDeviceStallsOnlyItsOwnRail(t *testing.T) {
	others := map[string][2]rail.Binding{
		"verbs": {device(2).rail(), device(3).rail()},
		"tcp":   {rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")},
	}
	for kind, other := range others {
		for _, role := range []rail.Role{rail.Active, rail.Standby} {
			for _, hung := range []device{0, 1} {
				t.Run(fmt.Sprintf("%s %s beside %s", role, hung.name(), kind), func(t *testing.T) {
					p := connectRails(t, actors.Config{}, []rail.Binding{other[0], device(0).rail(rail.WithRole(role))},
						[]rail.Binding{other[1], device(1).rail(rail.WithRole(role))})
					testHang(t, p, hung, role)
				})
			}
		}
	}
}

func testHang(t *testing.T, p *pair, hung device, role rail.Role) {
	key, into := p.b.register(t, make([]byte, mib), readWrite).Key(), make([]byte, 256*kib)
	transfer := func(size int) *load {
		return startLoad(t, func() error { return p.Put(context.Background(), key, 0, make([]byte, size)) })
	}
	loads := []*load{
		p.numberedMessages(),
		startLoad(t, func() error { return p.b.ping(p.a) }),
		startLoad(t, func() error { return p.Get(context.Background(), key, 0, into) }),
		transfer(kib),
	}
	// A put with an RDMA write in flight to the hung device has to wait. Such puts run as well, to show that they hold nothing else up.
	if writes := transfer(mib); hung == 0 || role == rail.Standby {
		loads = append(loads, writes)
	}
	awaitProgress(t, loads...)

	restarts := p.restarts()
	resume := hung.hang(t)
	if *long {
		time.Sleep(time.Minute)
	}
	eventually(t, "the rail has failed", func() bool { return p.restarts() > restarts })
	awaitProgress(t, loads...)
	fresh := p.b.register(t, make([]byte, mib), readWrite)
	p.roundTrip(fresh.Key(), filled(mib, 1), make([]byte, mib))
	require.NoError(t, fresh.Revoke(), "the hung device never had this region")
	resume()
	awaitProgress(t, loads...)

	var longest time.Duration
	for _, l := range loads {
		l.stop()
		longest = max(longest, l.longest)
	}
	t.Log("longest stall:", longest.Round(time.Millisecond))
	if *long {
		require.LessOrEqual(t, longest, 500*time.Millisecond)
	}
	p.awaitRails(2)
	require.NoError(t, p.Err(), "the session has ended")
}

// withStandby connects devices 0 and 1, with a standby rail beside them, so that the first attempt of an operation takes a known rail.
func withStandby(t *testing.T) *pair {
	standby := rail.WithRole(rail.Standby)
	return connectRails(t, actors.Config{Policy: redial, Health: rail.HealthConfig{Floor: 500 * time.Millisecond}},
		[]rail.Binding{device(0).rail(), device(2).rail(standby)}, []rail.Binding{device(1).rail(), device(3).rail(standby)})
}

// awaitFailover waits until messages sent after the first rail's failure have arrived, and other transfers work.
func (p *pair) awaitFailover() {
	p.t.Helper()
	for range 20 {
		require.NoError(p.t, p.a.ping(p.b))
	}
	p.roundTrip(p.b.register(p.t, make([]byte, mib), readWrite).Key(), filled(mib, 9), make([]byte, mib))
}

// Guarantees 2, 3, 4 and 6: whatever a hung device may still write waits, or says so.
func TestWritesToAHungDeviceWait(t *testing.T) {
	const size = 64 * kib
	p := withStandby(t)
	region := p.b.register(t, make([]byte, 2*size), readWrite)
	p.awaitWrites(region.Key(), make([]byte, size), 1)
	resume := device(1).hang(t)
	kept, dropped := p.StartPut(region.Key(), 0, filled(size, 1)), p.StartPut(region.Key(), size, filled(size, 2))
	eventually(t, "the device holds both writes", func() bool { return device(1).get("stale_bytes") == 2*size })
	p.awaitFailover()
	require.ErrorIs(t, dropped.Cancel(timeout(t, 200*time.Millisecond)), rma.ErrOutcomeUnknown)
	require.False(t, kept.Finished(), "a put completed although the hung device can still write it")

	resume()
	require.NoError(t, kept.Wait(deadline(t)))
	require.Equal(t, size, bytes.Count(region.Bytes(), []byte{1}))
}

func TestRevokeWaitsForAHungDevice(t *testing.T) {
	p := withStandby(t)
	region := p.b.register(t, make([]byte, 64*kib), readWrite)
	p.awaitWrites(region.Key(), make([]byte, 64*kib), 1)
	resume := device(1).hang(t)
	op := p.StartPut(region.Key(), 0, filled(64*kib, 1))
	eventually(t, "the device holds the write", func() bool { return device(1).get("stale_bytes") > 0 })
	revoked := make(chan error, 1)
	go func() { revoked <- region.Revoke() }()
	p.awaitFailover()
	require.Empty(t, revoked, "Revoke returned although the hung device can still write")

	resume()
	require.NoError(t, <-revoked)
	require.ErrorIs(t, op.Wait(deadline(t)), rma.ErrRevoked)
}

func TestGetWaitsForAHungDeviceThatReadsIntoIt(t *testing.T) {
	p := withStandby(t)
	remote, into := p.b.register(t, filled(256*kib, 1), readWrite), p.a.register(t, make([]byte, 256*kib), rma.RemoteRead).Bytes()
	p.awaitReads(remote.Key(), into, 0)
	p.awaitReads(remote.Key(), into, 0) // now the owner offers all of it
	fast, read := device(0).set(t, "packet_us", 20_000), device(0).since("read_bytes")
	op := p.StartGet(remote.Key(), 0, into)
	eventually(t, "the read has begun", func() bool { return read() > 0 })
	resume := device(0).hang(t)
	fast()
	require.Positive(t, device(0).get("stale_bytes"))
	p.awaitFailover()
	require.False(t, op.Finished(), "a get completed although the hung device can still write to its destination")

	resume()
	require.NoError(t, op.Wait(deadline(t)))
	require.Equal(t, remote.Bytes(), into)
}

// Only the firmware hangs, so the rail keeps working, and copies what it cannot register.
func TestRailWorksWhileItsFirmwareHangs(t *testing.T) {
	p := connect(t, steady, 1)
	first, second := device(0).set(t, "firmware_hung", 1), device(1).set(t, "firmware_hung", 1)
	key, local := p.b.register(t, make([]byte, mib), readWrite).Key(), p.a.register(t, filled(2*mib, 1), rma.RemoteRead).Bytes()
	p.roundTrip(key, local[:mib], local[mib:])

	first()
	second()
	p.awaitWrites(key, local[:mib], 1)
	p.awaitReads(key, local[mib:], 0)
	require.Zero(t, p.restarts())
}

func TestSessionStartsBesideAHungDevice(t *testing.T) {
	for _, hung := range []device{0, 1} {
		t.Run(hung.name(), func(t *testing.T) {
			a, b := start(t, actors.Config{}, device(0).rail(), device(2).rail()), start(t, actors.Config{}, device(1).rail(), device(3).rail())
			hung.hang(t)
			for range 20 {
				require.NoError(t, a.ping(b))
			}
		})
	}
}

func TestDiscoveryLeavesAHungDeviceOut(t *testing.T) {
	device(5).hang(t)
	bindings, skipped := verbs.Discover()
	require.ErrorIs(t, skipped, os.ErrDeadlineExceeded)
	require.Len(t, bindings, 7)
	require.NotContains(t, bindings, device(5).rail())
}
