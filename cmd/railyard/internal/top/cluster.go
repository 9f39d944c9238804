package top

import (
	"fmt"

	"railyard/snapshot"
)

// cluster draws the node's view of its cluster, if it uses package membership.
func (d *drawing) cluster(c *snapshot.Cluster) {
	if c.Quorum == 0 {
		return
	}
	style, state := plain, "quorum"
	if !c.HasQuorum {
		style, state = red, "NO QUORUM"
	}
	d.styled(style, fmt.Sprintf("cluster %s  members %d  %s (%d answer, %d needed)  failed %d  left %d  quorum losses %d",
		c.Name, c.Members, state, c.Answering, c.Quorum, c.Failed, c.Left, c.QuorumLosses))
}
