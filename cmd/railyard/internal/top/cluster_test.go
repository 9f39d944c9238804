package top

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/snapshot"
)

func TestClusterLineShowsRemovalsAndTheQuorum(t *testing.T) {
	d := &drawing{Screen: Screen{Width: 200}}
	d.cluster(new(snapshot.Cluster))
	require.Empty(t, d.lines)
	c := snapshot.Cluster{Name: "shop", Members: 4, Quorum: 3, Answering: 2, Failed: 5, Left: 6, QuorumLosses: 7}
	d.cluster(&c)
	c.HasQuorum = true
	c.Name = "shop\x1b[2J"
	d.cluster(&c)
	require.Equal(t, "cluster shop  members 4  NO QUORUM (2 answer, 3 needed)  failed 5  left 6  quorum losses 7", d.lines[0])
	require.NotContains(t, d.lines[1], "NO QUORUM")
	require.NotContains(t, d.lines[1], "\x1b")
}
