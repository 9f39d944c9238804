package metrics

import "railyard/snapshot"

var (
	clusterMembers = describe("railyard_cluster_members", "Members in this node's view of its cluster.")
	clusterQuorum  = describe("railyard_cluster_has_quorum", "Whether enough members answer for this one to run grains.")
	clusterLosses  = describe("railyard_cluster_quorum_losses_total", "Times that this node has lost its quorum.")
	clusterRemoved = describe("railyard_cluster_removals_total", "Members that this node has removed as failed or left.", "reason")
)

func (s scrape) cluster(c *snapshot.Cluster) {
	if c.Quorum == 0 {
		return
	}
	s.gauge(clusterMembers, float64(c.Members))
	s.flag(clusterQuorum, c.HasQuorum)
	s.counter(clusterLosses, c.QuorumLosses)
	s.counter(clusterRemoved, c.Failed, "failed")
	s.counter(clusterRemoved, c.Left, "left")
}
