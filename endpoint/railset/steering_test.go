package railset

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
	"railyard/wire/feature"
)

func withRole(list []paths.Address, i int, role paths.Role) []paths.Address {
	list[i].Role = role
	return list
}

func TestSessionThatBeginsOnStandbyWaitsForAnActiveRail(t *testing.T) {
	for _, activeComes := range []bool{false, true} {
		e := newEnd(t, true, feature.All(), nics(1, 2))
		e.open(withRole(nics(2, 2), 0, paths.Standby))
		e.connect(0)
		require.Equal(t, session.Unused, e.sess.Lane(0).Use())
		if activeComes {
			e.connect(1)
		} else {
			e.pass(openingGrace)
		}
		require.Equal(t, session.Standby, e.sess.Lane(0).Use())
		require.Equal(t, !activeComes, e.sess.Lane(0).Carries())
	}
}

func TestLaneHasItsRoleBeforeItsRailGetsTheConnection(t *testing.T) {
	e := newAcceptor(t, 1)
	e.step(ConfirmReceived{Report: report(t, 2, withRole(nics(2, 2), 1, paths.Standby))})
	connection := &rail.Accepted{}
	e.step(Accepted{Rail: 1, Path: pathOf(1), Message: connection})
	role, handover := slices.Index(e.actions, Action(SetUse{1, session.Standby})), slices.Index(e.actions, Action(Tell{1, connection}))
	require.True(t, 0 <= role && role < handover, "%v", e.actions)
}

func TestContactOnlyRailIsRemovedOnceAnotherIsUp(t *testing.T) {
	e := newOpener(t, feature.All(), withRole(nics(1, 2), 0, paths.ContactOnly), withRole(nics(2, 2), 0, paths.ContactOnly))
	require.ErrorIs(t, e.set.Exclusion(pathOf(0)), errContactOnly)
	require.True(t, e.sess.Lane(0).Current().Fenced())
	e.cut(0)
	require.Equal(t, []wire.RailID{1}, slices.Collect(e.set.IDs()))
}

func TestSiblingsAreAddedWhenTheirPathIsUp(t *testing.T) {
	local := nics(1, 1)
	local[0].Connections = 3
	e := newEnd(t, true, feature.All(), local)
	e.open(nics(2, 1))
	require.Len(t, e.status(), 1)
	e.connect(0)
	require.Len(t, e.status(), 3)
	require.Equal(t, 1, e.set.IndependentPaths())
}

func TestConnectionIsClosedOnRequestOnlyWhenEmpty(t *testing.T) {
	e := newAcceptor(t, 2)
	id, written := e.sendData()
	g := e.sess.Lane(id).Current()
	e.receive(&wire.Devices{Redial: &wire.Redial{Rail: uint32(id), Generation: uint64(g.ID) + 2}})
	require.False(t, e.set.Watching(), "that is another connection")

	e.receive(&wire.Devices{Redial: &wire.Redial{Rail: uint32(id), Generation: uint64(g.ID)}})
	require.False(t, g.Fenced())
	e.acknowledge(id, written)
	require.True(t, e.set.Outdated(e.now, e.sess))
	e.step(LanesChanged{})
	require.True(t, g.Fenced())
	e.cut(id)
	require.Zero(t, e.status()[id].Restarts, "the loss was planned")
	require.Equal(t, session.Active, e.sess.Lane(id).Use())
}

func TestRequestToCloseIsRepeated(t *testing.T) {
	e := newAcceptor(t, 2)
	e.set.beginRedial(e.set.rails.find(1))
	e.step(LanesChanged{})
	e.pass(time.Second)
	require.Len(t, sent(e, func(m *wire.Devices) bool { return m.GetRedial().GetRail() == 1 }), 1+int(time.Second/RetryInterval))
}
