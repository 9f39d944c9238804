package top

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/snapshot"
)

func TestMemoryLineNamesTheLargestHolders(t *testing.T) {
	d := &drawing{Width: 200}
	d.memory(snapshot.Memory{})
	require.Empty(t, d.lines)
	d.memory(snapshot.Memory{Limit: 512 << 20, Messages: 130 << 20, Streams: 1e3, PausedActors: 1,
		Actors: []snapshot.Holder{{Name: "writer\x1b[2J", Bytes: 130 << 20}}, Services: []snapshot.Holder{{Name: "small", Bytes: 1e3}}})
	require.Len(t, d.lines, 1)
	require.Regexp(t, `^memory 130 MiB of 512 MiB  paused actors 1  actor writer.* 130 MiB`, d.lines[0])
	require.NotContains(t, d.lines[0], "\x1b")
	require.NotContains(t, d.lines[0], "small")
}
