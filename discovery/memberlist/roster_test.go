package memberlist

import (
	"net"
	"testing"

	hashicorp "github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"
)

func TestGoodbyeCountsAfterTheDeparture(t *testing.T) {
	r := roster{present: make(map[string]member)}
	n := &hashicorp.Node{Name: "a", Addr: net.IPv4(127, 0, 0, 1), Port: 7946, Meta: []byte("node:1")}
	r.update(n)
	r.remove(n)
	require.False(t, r.hasLeft("node:1"))
	r.leaves(n.Address())
	require.True(t, r.hasLeft("node:1"))
	require.Empty(t, r.absent(nil), "another cluster may get its address")
}
