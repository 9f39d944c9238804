package railset

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail/paths"
	"railyard/wire"
	"railyard/wire/feature"
)

func TestRequestDuringASurveyWaitsForTheNextOne(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	e.holdSurveys = true
	e.step(Resurvey{})
	e.step(Resurvey{})
	needed, running := e.set.SurveyNeeded(), taken[Survey](e)
	require.Len(t, running, 1)

	e.step(e.survey(running[0]))
	require.False(t, e.set.SurveyDone(needed))
	e.step(e.survey(taken[Survey](e)[0]))
	require.True(t, e.set.SurveyDone(needed))
	require.Empty(t, taken[Survey](e))
}

func TestClosingEndpointLeavesNoHandshakeWaiting(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	e.holdSurveys = true
	e.step(Resurvey{})
	e.step(Resurvey{})
	needed := e.set.SurveyNeeded()
	e.closing = true
	e.step(Surveyed{})
	require.True(t, e.set.SurveyDone(needed))
}

func TestClosingEndpointTellsItsRolesInTheFirstHandshake(t *testing.T) {
	for _, opener := range []bool{false, true} {
		local := nics(1, 2)
		local[0].Role = paths.Standby
		e := newEnd(t, opener, feature.All(), local)
		e.closing = true
		if opener {
			e.open(nics(2, 2))
		} else {
			e.step(HelloReceived{Hello: &wire.Hello{First: true}})
		}
		b, err := e.set.HandshakeReport(!opener)
		require.NoError(t, err)
		survey, err := paths.Decode(b)
		require.NoError(t, err)
		require.Equal(t, paths.Standby, survey.Addresses[0].Role)
	}
}

func TestOvertakenAndMalformedReportsAreIgnored(t *testing.T) {
	e := newAcceptor(t, 2)
	e.receive(&wire.Devices{Paths: report(t, 3, Drains{"eth1": false}.Mark(nics(2, 2)))})
	e.receive(&wire.Devices{Paths: report(t, 2, nics(2, 2))})
	e.receive(&wire.Devices{Paths: []byte{0xff}})
	require.Len(t, taken[LogError](e), 1)
	require.True(t, e.status()[1].Drained)
}

func TestHandshakesCarryAReportOnlyOnceTheNodeRestrictsAPath(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 2), nics(2, 2))
	b, err := e.set.HandshakeReport(false)
	require.NoError(t, err)
	require.Nil(t, b)

	e.drain("eth1", false)
	b, err = e.set.HandshakeReport(false)
	require.NoError(t, err)
	survey, err := paths.Decode(b)
	require.NoError(t, err)
	require.True(t, survey.Addresses[1].Drained)
}

func TestPeerThatKeepsChangingAddressesIsPaced(t *testing.T) {
	e := newOpener(t, feature.All(), nics(1, 1), nics(2, 1))
	serial := uint64(1)
	change := func() {
		serial++
		e.receive(&wire.Devices{Paths: report(t, serial, nics(2, 2+int(serial%2)))})
	}
	for range 6000 {
		change()
		e.pass(100 * time.Millisecond)
	}
	surveys := len(taken[Survey](e))
	require.InDelta(t, int(10*time.Minute/maxGap), surveys, 8)

	e.pass(time.Minute)
	taken[Survey](e)
	change()
	change()
	e.pass(minGap)
	require.Len(t, taken[Survey](e), 2, "a peer that has been quiet starts again at the shortest gap")
}
