package snapshot

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/rail"
	"railyard/supervision"
	"railyard/wire"
)

// history feeds a log with the events of one peer, at whole seconds.
type history struct{ Log }

func (h *history) at(second int64, kind rail.EventKind, id wire.RailID, e rail.Event) {
	e.At, e.Kind, e.Peer, e.Rail, e.Generation = time.Unix(second, 0), kind, "peer", id, max(e.Generation, 1)
	h.Take(e)
}

func (h *history) cutAll() {
	for id := range wire.RailID(3) {
		h.at(1+int64(id), rail.RailSuspect, id, rail.Event{})
	}
}

// rows returns the failovers that a viewer gets while the rails are in these states.
func (h *history) rows(states ...rail.State) (rows []string) {
	n := Node{Endpoints: []Endpoint{{Peer: "peer"}}}
	for id, state := range states {
		n.Endpoints[0].Rails = append(n.Endpoints[0].Rails, Rail{ID: uint32(id), State: state})
	}
	h.Fill(&n)
	seconds := func(ms *float64) any {
		if ms == nil {
			return "?"
		}
		return *ms / 1000
	}
	for _, f := range n.Failovers {
		row := fmt.Sprintf("rail %d at %d: stall %v, down %v", f.Rail, f.At.Unix(), seconds(f.StallMs), seconds(f.OutageMs))
		if f.Ended {
			row += ", ended"
		}
		rows = append(rows, row)
	}
	return rows
}

func TestAnOutageHasARowForEachRailFromItsFirstTimeout(t *testing.T) {
	for _, watched := range []bool{false, true} {
		var h history
		h.cutAll()
		if watched {
			assert.Equal(t, []string{"rail 0 at 1: stall ?, down ?", "rail 1 at 2: stall ?, down ?", "rail 2 at 3: stall ?, down ?"},
				h.rows(rail.Suspect, rail.Suspect, rail.Suspect))
		}
		h.at(20, rail.RailTrusted, 1, rail.Event{Stall: 19 * time.Second})
		for _, id := range []wire.RailID{2, 0} {
			h.at(21, rail.RailDown, id, rail.Event{Cause: errors.New("given up")})
			h.at(24, rail.RailRejoined, id, rail.Event{Generation: 3, Outage: 3 * time.Second})
			h.at(24, rail.RailRetired, id, rail.Event{Gap: 23 * time.Second, Stall: 20 * time.Second})
		}
		assert.Equal(t, []string{"rail 0 at 1: stall 20, down 23", "rail 1 at 2: stall 19, down 18", "rail 2 at 3: stall 20, down 21"}, h.rows())
		assert.Empty(t, h.open)
	}
}

func TestRailsMayReportTheEndOfAnOutageInAnyOrder(t *testing.T) {
	for first := range wire.RailID(3) {
		var h history
		h.cutAll()
		for id := range wire.RailID(3) {
			var e rail.Event
			if id == first {
				e.Stall = 9 * time.Second
			}
			h.at(10, rail.RailTrusted, id, e)
		}
		assert.Equal(t, []string{"rail 0 at 1: stall 9, down 9", "rail 1 at 2: stall 9, down 8", "rail 2 at 3: stall 9, down 7"}, h.rows())
		assert.Empty(t, h.open)
	}
}

func TestAFalseAlarmIsNoFailover(t *testing.T) {
	var h history
	h.at(1, rail.RailSuspect, 0, rail.Event{})
	assert.Empty(t, h.rows(rail.Suspect, rail.Up))
	h.at(2, rail.RailTrusted, 0, rail.Event{})
	assert.Empty(t, h.rows(rail.Suspect, rail.Down), "this snapshot is older than the event")
	h.at(5, rail.RailSuspect, 1, rail.Event{})
	h.at(7, rail.RailTrusted, 1, rail.Event{Stall: 2 * time.Second})
	h.at(9, rail.RailDown, 0, rail.Event{})
	assert.Equal(t, []string{"rail 1 at 5: stall 2, down 2", "rail 0 at 9: stall ?, down ?"}, h.rows())
}

func TestAnOutageThatEndsTheSessionKeepsItsRows(t *testing.T) {
	var h history
	h.cutAll()
	h.at(31, rail.EndpointDown, 0, rail.Event{})
	assert.Equal(t, []string{"rail 0 at 1: stall ?, down ?, ended", "rail 1 at 2: stall ?, down ?, ended", "rail 2 at 3: stall ?, down ?, ended"},
		h.rows())
	assert.Empty(t, h.silences)
}

func TestAGoodbyeBesideASilentRailIsNoOutage(t *testing.T) {
	var h history
	h.at(1, rail.RailSuspect, 0, rail.Event{})
	h.at(2, rail.EndpointDown, 0, rail.Event{Cause: supervision.ErrGoodbye})
	assert.Empty(t, h.rows())
	assert.Empty(t, h.silences)
}

// The loss of a drained rail is not published, and its return is a plain RailUp.
func TestARailThatIsDrainedDuringAnOutageEndsItsRow(t *testing.T) {
	var h history
	h.at(1, rail.RailSuspect, 0, rail.Event{})
	assert.Len(t, h.rows(rail.Suspect), 1)
	h.at(5, rail.RailUp, 0, rail.Event{Generation: 3})
	assert.Equal(t, []string{"rail 0 at 1: stall 0, down 4"}, h.rows())
	assert.Empty(t, h.open)
}
