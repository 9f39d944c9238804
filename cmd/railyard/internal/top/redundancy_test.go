package top

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/snapshot"
)

func TestIndependentPathsAreShownFewestFirst(t *testing.T) {
	d := &drawing{Screen: Screen{Width: 80}}
	d.redundancy([]snapshot.Endpoint{{Name: "a", IndependentPaths: 2}, {Name: "b", IndependentPaths: 1}})
	d.redundancy([]snapshot.Endpoint{{Name: "of an older node", Rails: []snapshot.Rail{{State: rail.Up}}}})
	require.Equal(t, []string{"independent paths: 1 to b, 2 to a"}, d.lines)
}
