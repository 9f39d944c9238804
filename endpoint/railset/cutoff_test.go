package railset

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/wire"
	"railyard/wire/feature"
)

func TestForcedDrainSparesDrainedNICs(t *testing.T) {
	for name, drainFirst := range map[string]func(*end){
		"here": func(e *end) { e.drain("eth0", false) },
		"at the peer": func(e *end) {
			e.receive(&wire.Devices{Paths: report(t, 2, Drains{"eth0": false}.Mark(nics(2, 2)))})
		},
	} {
		e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
		drainFirst(e)
		requireDone(t, true, e, e.drain("eth1", true))
		require.True(t, e.sess.Lane(0).Current().Fenced(), name)
		require.Error(t, e.set.Exclusion(pathOf(0)), name)

		e.drains, _ = e.drains.Without([]string{"eth1"})
		e.step(Resurvey{})
		require.NoError(t, e.set.Exclusion(pathOf(0)), name)
		require.Equal(t, session.Draining, e.sess.Lane(0).Use(), name)
	}
}

func TestDrainedNICStaysALastResortAfterAHarmlessForcedDrain(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 3), nics(2, 3))
	e.drain("eth0", false)
	e.drain("eth1", true)
	e.cut(2)
	e.step(Resurvey{})
	id, _ := e.sendData()
	require.EqualValues(t, 0, id)
}
