package callbacks

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// entry is a row of the manual's table.
type entry struct{ runsIn, holdsUp, onPanic string }

// The manual's words for what a callback holds up, besides its own work.
const (
	allPeers   = "all peers"
	thatPeer   = "that peer"
	newPeers   = "new peers"
	spawns     = "spawns"
	otherKinds = "all grains"
	shutdown   = "`Shutdown`"
)

func (e entry) endsProcess() bool   { return strings.HasPrefix(e.onPanic, "ends the process") }
func (e entry) reachesCaller() bool { return strings.HasPrefix(e.onPanic, "reaches the caller") }

// manualRows returns the cells of the rows in the manual's table.
func manualRows(t *testing.T) (rows [][]string) {
	page, err := os.ReadFile("../../../docs/reference/callbacks.md")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(page), "|---|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for line := range strings.Lines(table) {
		cells := strings.Split(strings.Trim(strings.ReplaceAll(line, "| |", "|  |"), "| \n"), " | ")
		require.Len(t, cells, 4, line)
		rows = append(rows, cells)
	}
	return rows
}

// readManual returns the rows by place.entry.
func readManual(t *testing.T) map[string]entry {
	rows, entries := manualRows(t), make(map[string]entry)
	for _, p := range places {
		i := slices.IndexFunc(rows, func(cells []string) bool { return strings.HasPrefix(cells[0], p.entry) })
		require.GreaterOrEqual(t, i, 0, "the manual has no row for %s", p.name)
		entries[p.entry] = entry{rows[i][1], rows[i][2], rows[i][3]}
	}
	return entries
}

func TestEachRowOfTheManualHasAPlace(t *testing.T) {
	for _, cells := range manualRows(t) {
		assert.True(t, slices.ContainsFunc(places, func(p *place) bool { return strings.HasPrefix(cells[0], p.entry) }), cells[0])
	}
}
