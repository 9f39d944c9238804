package railset

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/wire"
	"railyard/wire/feature"
)

func requireDone(t *testing.T, want bool, e *end, d *Drain) {
	t.Helper()
	done, err := e.check(d)
	require.NoError(t, err)
	require.Equal(t, want, done)
}

func TestPeersDrainIsConfirmedWhenTheLastAcknowledgementArrives(t *testing.T) {
	e := newAcceptor(t, 2)
	id, written := e.sendData()
	e.receive(&wire.Devices{Paths: report(t, 2, Drains{fmt.Sprint("eth", id): false}.Mark(nics(2, 2)))})
	require.Empty(t, sent(e, isConfirmation))
	require.False(t, e.set.Outdated(e.now, e.sess))
	require.Zero(t, e.set.Deadline(), "nothing is polled")

	e.acknowledge(id, written)
	require.True(t, e.set.Outdated(e.now, e.sess))
	e.step(LanesChanged{})
	first := sent(e, isConfirmation)[0]
	require.EqualValues(t, 2, first.GetVacated())
	require.True(t, first.GetProving())

	e.answerProbes(1 - id)
	second := sent(e, isConfirmation)[0]
	require.EqualValues(t, 2, second.GetVacated())
	require.False(t, second.GetProving() || second.GetDegraded())
	require.False(t, e.set.Watching())
}

func TestDrainHeedsThePeersVerdictUnlessForced(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	d := e.drain("eth0", false)
	e.answerProbes(1)
	e.receive(&wire.Devices{Vacated: 2, Proving: true})
	requireDone(t, false, e, d)
	require.Zero(t, d.Deadline())

	e.receive(&wire.Devices{Vacated: 2, Degraded: true})
	requireDone(t, true, e, NewDrain([]string{"eth0"}, true))
	requireDone(t, false, e, d)
	e.pass(lastPathPatience)
	_, err := e.check(d)
	require.ErrorIs(t, err, rail.ErrLastPath)
	require.Contains(t, e.set.DegradedRails(), "from the peer")
}

func TestDrainNeedsAnEmptyRailAProvenOtherAndTheLatestReportConfirmed(t *testing.T) {
	for last := range 3 {
		e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
		id, written := e.sendData()
		d := e.drain(fmt.Sprint("eth", id), false)
		e.receive(&wire.Devices{Vacated: 1})
		steps := []func(){
			func() { e.acknowledge(id, written); e.step(LanesChanged{}) },
			func() { e.receive(&wire.Devices{Vacated: 2}) },
			func() { e.answerProbes(1 - id) },
		}
		steps[last], steps[2] = steps[2], steps[last]
		for _, step := range steps {
			requireDone(t, false, e, d)
			require.True(t, e.set.Watching())
			step()
		}
		requireDone(t, true, e, d)
		require.False(t, e.set.Watching())
		require.True(t, e.sess.Lane(id).Up(), "it stays connected, as a last resort")
	}
}

// answerProbes lets a rail deliver the probes that a drain asks of it.
func (e *end) answerProbes(id wire.RailID) {
	for near, far := e.sess.Lane(id).Current(), e.far.Lane(id).Current(); near.Lane().Quality().Proving; {
		e.now += time.Millisecond
		for chunk := range slices.Chunk(e.write(near), 1<<10) {
			e.read(far, chunk)
		}
		e.read(near, e.write(far))
	}
	e.step(LanesChanged{})
}

func TestDrainOfAnUnconnectedNICWaitsUntilThePeerKnows(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	e.cut(1)
	d := e.drain("eth1", false)
	requireDone(t, false, e, d)
	e.receive(&wire.Devices{Vacated: 2})
	requireDone(t, true, e, d)
}

func TestDrainWaitsForAPeerThatIsJustConnecting(t *testing.T) {
	for _, connects := range []bool{true, false} {
		e := newEnd(t, false, feature.All(), nics(1, 2))
		e.step(HelloReceived{Hello: &wire.Hello{First: true}})
		d := e.drain("eth1", false)
		requireDone(t, false, e, d)
		if connects {
			e.step(Accepted{Path: pathOf(0), Message: &rail.Accepted{}})
			e.connect(0)
		}
		e.pass(openingGrace)
		requireDone(t, !connects, e, d)
		e.receive(&wire.Devices{Vacated: 2})
		requireDone(t, true, e, d)
	}
}

func TestLastPathIsDrainedOnlyByForce(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	eth0 := NewDrain([]string{"eth0"}, false)
	require.False(t, eth0.Isolates(e.set.Snapshot(), nil))
	require.True(t, eth0.Isolates(e.set.Snapshot(), Drains{"eth1": false}), "the set need not know of the other drain yet")
	e.cut(1)
	require.True(t, eth0.Isolates(e.set.Snapshot(), nil))

	forced := e.drain("eth0", true)
	require.True(t, e.sess.Lane(0).Current().Fenced())
	requireDone(t, true, e, forced)
}

func TestDrainFailsIfTheOtherPathStaysDown(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	d := e.drain("eth0", false)
	e.pass(time.Minute)
	e.cut(1)
	requireDone(t, false, e, d)
	require.Equal(t, e.now+lastPathPatience, d.Deadline())
	e.pass(lastPathPatience)
	_, err := e.check(d)
	require.ErrorIs(t, err, rail.ErrLastPath)
}

func TestUndrainEndsADrainInProgress(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	d := e.drain("eth0", false)
	e.drains, _ = e.drains.Without([]string{"eth0"})
	_, err := e.check(d)
	require.ErrorIs(t, err, ErrUndrained)
}

func TestLossOfADrainedRailIsNoFailure(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 3), nics(2, 3))
	e.drain("eth1", false)
	e.cut(1)
	e.cut(2)
	require.Zero(t, e.status()[1].Restarts)
	require.EqualValues(t, 1, e.status()[2].Restarts)
}

func TestForcedDrainStaysForced(t *testing.T) {
	forced, added := Drains(nil).With([]string{"eth0"}, true)
	require.Equal(t, []string{"eth0"}, added)
	both, added := forced.With([]string{"eth0", "eth1"}, false)
	require.Equal(t, []string{"eth1"}, added)
	require.Equal(t, Drains{"eth0": true, "eth1": false}, both)
	require.Len(t, forced, 1, "a set that others may read is not changed")
}
