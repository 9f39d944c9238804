package railset

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/paths"
	"railyard/supervision"
	"railyard/wire"
	"railyard/wire/feature"
)

func TestOpenerStartsOneRailPerNICInBindingOrder(t *testing.T) {
	e := newEnd(t, true, feature.All(), nics(1, 3))
	e.open(nics(2, 3))
	for i, started := range taken[StartRail](e) {
		require.Equal(t, StartRail{Rail: wire.RailID(i), Local: pathOf(i).Local, Remote: pathOf(i).Remote, Kind: "tcp"}, started)
	}
	require.Equal(t, []wire.RailID{0, 1, 2}, told[*rail.Connect](e))
}

func TestSettledSetNeedsNeitherTimerNorWatch(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	e.pass(time.Minute)
	require.Zero(t, e.set.Deadline())
	require.False(t, e.set.Watching())
	require.Equal(t, 2, e.set.IndependentPaths())
}

func TestNumberIsNotReusedUntilItsRailHasStopped(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	e.local = nics(1, 1)
	e.step(Resurvey{})
	require.ErrorIs(t, taken[StopRail](e)[0].Cause, paths.ErrNICGone)
	require.True(t, e.sess.Lane(1).Current().Fenced())
	lists := sent(e, func(m *wire.Devices) bool { return m.GetSerial() != 0 })
	require.Equal(t, []uint32{0, 2}, lists[0].GetRails(), "the peer's second NIC is now paired with our first")

	e.step(RailStopped{1})
	free, _ := e.set.rails.free()
	require.EqualValues(t, 1, free)
}

func TestAcceptorRemovesAnUnlistedRailOnceItIsDisconnected(t *testing.T) {
	e := newAcceptor(t, 2)
	e.receive(&wire.Devices{Serial: 1, Rails: []uint32{0}})
	require.Empty(t, taken[StopRail](e))
	e.cut(1)
	require.ErrorIs(t, taken[StopRail](e)[0].Cause, errUnlisted)

	e.step(Accepted{Rail: 1, Path: pathOf(1), ListSerial: 1, Message: &rail.Accepted{}})
	require.Len(t, taken[Discard](e), 1, "its actor has not stopped yet")
}

func TestRemovalMayOvertakeTheHandshakeOfItsRail(t *testing.T) {
	for serial, want := range [][]wire.RailID{{0}, {0, 1}} {
		e := newAcceptor(t, 1)
		e.receive(&wire.Devices{Serial: 1, Rails: []uint32{0}})
		e.step(Accepted{Rail: 1, Path: pathOf(1), ListSerial: uint64(serial), Message: &rail.Accepted{}})
		e.step(LanesChanged{})
		require.Equal(t, want, slices.Collect(e.set.IDs()), "the handshake began at serial %d", serial)
	}
}

func TestEndpointEndsWhenThePolicyHasStoppedEveryRail(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	e.step(RailGaveUp{&rail.GaveUp{Rail: 0, Failure: supervision.Failure{Err: errCut}}})
	require.Empty(t, taken[AllGivenUp](e))
	e.step(RailGaveUp{&rail.GaveUp{Rail: 1, Failure: supervision.Failure{Err: errCut}}})
	require.ErrorIs(t, taken[AllGivenUp](e)[0].LastFailure, errCut)
}

func TestSnapshotDoesNotChange(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	before := e.set.Snapshot()
	e.drain("eth1", false)
	e.cut(0)
	require.False(t, before.Status(e.now, e.sess)[1].Drained)
	require.Zero(t, before.Status(e.now, e.sess)[0].Restarts)
	require.False(t, before.Planned(1, 1))
	require.NoError(t, before.LastFailure())
	require.Len(t, before.PathsUp(), 2)
}

func TestOutageEndsTheEndpointAtItsLimit(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 1), nics(2, 1))
	e.pass(time.Hour)
	e.cut(0)
	e.pass(outageLimit - time.Millisecond)
	require.Empty(t, taken[OutageExpired](e))
	e.pass(time.Millisecond)
	require.ErrorIs(t, taken[OutageExpired](e)[0].LastFailure, errCut)
}

// Whichever event comes first after the pause must grant the extra time, not only the timer's.
func TestPausedProcessGivesThePeerMoreTime(t *testing.T) {
	for _, first := range []Event{Tick{}, LanesChanged{}} {
		e := newAcceptor(t, 1)
		e.cut(0)
		e.now += time.Hour
		e.step(first)
		e.pass(time.Second)
		require.Empty(t, taken[OutageExpired](e))
		e.pass(4 * time.Second)
		require.Len(t, taken[OutageExpired](e), 1)
	}
}

func TestOpenerDialsBesideSilentRailsOnlyIfNoneIsUsable(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	for id, want := range [][]wire.RailID{nil, {0, 1}} {
		e.sess.Suspect(e.now, e.sess.Lane(wire.RailID(id)).Current(), errCut)
		e.step(LanesChanged{})
		require.Equal(t, want, told[*rail.DialBeside](e))
	}
	e.step(LanesChanged{})
	require.Empty(t, told[*rail.DialBeside](e), "too soon after the last")
}
