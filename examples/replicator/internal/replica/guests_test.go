package replica

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhomAReplacementKeepsOut(t *testing.T) {
	for name, c := range map[string]struct {
		old, next        Origin
		evicted, refused bool
	}{
		"its node restarts":                  {Origin{"a", "h1"}, Origin{"a", "h1"}, false, false},
		"it reconnects from another address": {Origin{"a", "h1"}, Origin{"a", "h2"}, false, false},
		"it loses its connection":            {Origin{"a", "h1"}, Origin{"a", "h1"}, true, false},
		"a load balancer moves it":           {Origin{"a", "h1"}, Origin{"b", "h1"}, false, false},
		"its node stops, and another writes": {Origin{"a", "h1"}, Origin{"b", "h2"}, false, true},
		"the hosts are unknown":              {Origin{"a", ""}, Origin{"b", ""}, false, true},
		"it is evicted for another node":     {Origin{"a", "h1"}, Origin{"b", "h1"}, true, true},
		"it is evicted for another host":     {Origin{"a", "h1"}, Origin{"a", "h2"}, true, true},
	} {
		g := Guests{Holder: 1, From: c.old}
		g.replace(Write{Writer: 2, From: c.next}, c.evicted)
		assert.Equal(t, c.refused, g.refuses(Write{Writer: 3, From: c.old}), name)
		assert.False(t, g.refuses(Write{Writer: 3, From: c.next}), "%s: the successor may reconnect", name)
	}
}

func TestEvictionSparesTheConnectionsThatAreOpen(t *testing.T) {
	at := Origin{"a", "a"}
	g := Guests{Holder: 1, From: at}
	g.barEvicted(Evict{Token: 1, Newest: 2})
	assert.False(t, g.refuses(Write{Writer: 2, From: at}))
	assert.True(t, g.refuses(Write{Writer: 3, From: at}))
	assert.False(t, g.refuses(Write{Writer: 3, From: Origin{"b", "b"}}))
	g.barEvicted(Evict{Token: 2, Node: "a", Newest: 5})
	assert.Len(t, g.Bars, 1)
}
