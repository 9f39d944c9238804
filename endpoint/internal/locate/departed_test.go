package locate

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail/paths"
)

func learn(b *Book, i int) (node string) {
	node = fmt.Sprint("node", i, ":1")
	b.Learn(node, []paths.Address{{Address: "second-" + node}}, false)
	return node
}

func TestDepartedPeersDoNotDisplaceConnectedOnes(t *testing.T) {
	b := NewBook(1, 8)
	stable := learn(b, 0)
	for i := 1; i <= minDeparted+1; i++ {
		b.Retire(learn(b, i))
	}
	require.Equal(t, stable, b.NodeAt("second-"+stable))
	require.Nil(t, b.Learned("node1:1"))
	require.Equal(t, "node2:1", b.NodeAt("second-node2:1"))
}

func TestEveryPeerIsRememberedAfterAPartition(t *testing.T) {
	const peers = 2 * minDeparted
	b := NewBook(1, peers)
	var nodes []string
	for i := range peers {
		nodes = append(nodes, learn(b, i))
	}
	for _, node := range nodes {
		b.Retire(node)
	}
	require.Equal(t, nodes[0], b.NodeAt("second-"+nodes[0]))
}
