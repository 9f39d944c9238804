package problems

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/rail"
	"railyard/snapshot"
)

func TestFailureCountsTheRailsThatAreDown(t *testing.T) {
	s := railStates{peer: "b", down: []*snapshot.Rail{{ID: 1, Since: 4000}}, working: 1}
	assert.Equal(t, "Rail 1 to b has been down for 4.0 s; one other carries the load", s.failure())
	s.down = append(s.down, &snapshot.Rail{ID: 2, Since: 1000})
	assert.Equal(t, "2 rails to b are down, rail 1 for 4.0 s; one other carries the load", s.failure())
}

func TestDrainsAreCountedAndCriticalWithoutARail(t *testing.T) {
	up, idle := snapshot.Rail{State: rail.Up}, snapshot.Rail{State: rail.Up, Drained: true, OutOfService: true}
	gone := snapshot.Rail{State: rail.Down, Drained: true, OutOfService: true}
	of := func(nics []snapshot.NIC, rails ...snapshot.Rail) []snapshot.Problem {
		return Of(&snapshot.Node{NICs: nics, Endpoints: []snapshot.Endpoint{{Name: "b", Rails: rails}}})
	}
	nics := []snapshot.NIC{{Name: "eth0"}, {Name: "eth1", Drained: true}, {Name: "eth1", Drained: true}}
	assert.Equal(t, []snapshot.Problem{{Kind: "drain", Text: "1 NIC drained: eth1."}}, of(nics, up, idle))
	assert.Empty(t, of(nics[:1], up, gone), "the peer's drain")
	assert.Equal(t, []snapshot.Problem{{Kind: "peer", Critical: true, Text: "No rail works to b."}}, of(nics[:1], gone, gone))
	assert.Equal(t, []snapshot.Problem{{Kind: "drain", Critical: true, Text: "Only drained rails are up to b."}}, of(nics[:1], gone, idle))
	assert.Equal(t, []snapshot.Problem{{Kind: "drain", Critical: true, Text: "1 NIC drained, and none in service: eth1."}}, of(nics[1:]))
}
