package replica

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestDecide(t *testing.T) {
	volume, upgraded := Identity{ID: 1, Founders: []uint64{5}}, Identity{ID: 1, Legacy: true}
	forked := Identity{ID: 1, Forks: []Fork{{7, Position{2, 10}}}}
	old := Hello{Identity: Identity{Legacy: true}, Used: true}
	for name, c := range map[string]struct {
		me   Hello
		peer Identity
		want decision
		code string
	}{
		"the same volume":            {Hello{Identity: volume}, volume, accept, ""},
		"an empty disk":              {Hello{}, volume, rejoin, ""},
		"a founder":                  {Hello{Founder: 5}, volume, inherit, ""},
		"new by mistake":             {Hello{Founder: 6}, volume, rejoin, ""},
		"not listed":                 {Hello{Name: "x"}, volume, ignore, WaitNotMember},
		"larger":                     {Hello{Size: Extent}, volume, ignore, WaitSettings},
		"another volume":             {Hello{Identity: Identity{ID: 2}}, volume, ignore, WaitUnrelated},
		"version 1, upgraded last":   {old, upgraded, inherit, ""},
		"version 1, and a new one":   {old, volume, ignore, WaitUnrelated},
		"behind a forced recovery":   {Hello{Identity: volume, Last: Position{2, 10}}, forked, rejoin, ""},
		"ahead of a forced recovery": {Hello{Identity: volume, Last: Position{2, 11}}, forked, ignore, WaitDiverged},
		"forced separately":          {Hello{Identity: Identity{ID: 1, Forks: []Fork{{8, Position{2, 10}}}}}, forked, ignore, WaitDiverged},
	} {
		t.Run(name, func(t *testing.T) {
			peer := Hello{Name: "peer", Identity: c.peer, Members: []Name{"", "peer"}}
			got, why := decide(&c.me, &peer)
			assert.Equal(t, c.want, got)
			assert.Equal(t, c.code, why.Code)
			back, why := decide(&peer, &c.me)
			assert.Equal(t, c.want == accept || c.want == inherit, back == accept)
			assert.Equal(t, c.code, why.Code, "both report it")
		})
	}
}

func TestLineageConflicts(t *testing.T) {
	own := Lineage{{1, 7, 1, 50}, {2, 8, 61, 70}}
	for other, want := range map[Tenure]bool{
		{2, 8, 61, 90}: false, {3, 9, 71, 0}: false, {1, 7, 1, 60}: false,
		{2, 9, 61, 70}: true, {3, 9, 70, 0}: true, {1, 7, 1, 61}: true,
	} {
		assert.Equal(t, want, own.conflicts(Lineage{other}), other)
	}
}
