package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/wire"
)

// A Cancel is repeated on every lane, so a copy can arrive long after its put has ended, when the table of tombstones is full of others.
func TestLateCancelDoesNotCountAgainstTombstoneLimit(t *testing.T) {
	h := newRig(t, 0, 2)
	s, g := h.s[1], h.gens[0][1]
	s.cfg.PeerMaxOpen = 1
	ahead := func(op wire.OpID) wire.Cancel {
		return wire.Cancel{Op: op, Marks: []wire.Mark{{Rail: 1, Generation: 3, Frame: 100}}}
	}
	require.NoError(t, s.tombs.handleCancel(g, ahead(1)))
	require.NoError(t, s.tombs.handleCancel(g, wire.Cancel{Op: 2, Marks: []wire.Mark{{Rail: 0, Generation: 3, Frame: g.acks.applied}}}))
	require.NoError(t, s.tombs.handleCancel(g, ahead(1)))
	require.Len(t, s.tombs.puts, 1)
	require.ErrorIs(t, s.tombs.handleCancel(g, ahead(3)), ErrProtocol)
}
