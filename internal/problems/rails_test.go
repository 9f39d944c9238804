package problems

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/snapshot"
)

func TestFailureCountsTheRailsThatAreDown(t *testing.T) {
	s := railStates{peer: "b", down: []*snapshot.Rail{{ID: 1, Since: 4000}}, working: 1}
	assert.Equal(t, "Rail 1 to b has been down for 4.0 s; one other carries the load", s.failure())
	s.down = append(s.down, &snapshot.Rail{ID: 2, Since: 1000})
	assert.Equal(t, "2 rails to b are down, rail 1 for 4.0 s; one other carries the load", s.failure())
}
