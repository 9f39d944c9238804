package top

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/snapshot"
)

func TestIndependentPathsAreShownFewestFirst(t *testing.T) {
	d := &drawing{Width: 80}
	d.redundancy([]snapshot.Endpoint{{Name: "a", IndependentPaths: 2}, {Name: "b", IndependentPaths: 1}})
	require.Equal(t, []string{"independent paths: 1 to b, 2 to a"}, d.lines)
}
