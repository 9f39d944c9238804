package metrics

import "railyard/snapshot"

var (
	clusterMembers = describe("railyard_cluster_members", "Members in this node's view of its cluster.")
	clusterQuorum  = describe("railyard_cluster_has_quorum", "Whether enough members answer for this one to run grains.")
	clusterLeft    = describe("railyard_cluster_left", "Whether this node has left its cluster, and so needs no quorum.")
	clusterLosses  = describe("railyard_cluster_quorum_losses_total", "Times that this node has lost its quorum.")
	clusterRemoved = describe("railyard_cluster_removals_total", "Members that this node has removed as failed or left.", "reason")
	clusterSpare   = describe("railyard_cluster_spare_failures", "How many more members may fail before the rest lose their quorum.")
	clusterVoter   = describe("railyard_cluster_voter_up", "Whether a voter of the cluster answers this node.", "member")

	grainsRunning    = describe("railyard_grains", "Grains that run on this member.", "kind")
	grainActivations = describe("railyard_grain_activations_total", "Grains that have started on this member.", "kind")
	grainFailures    = describe("railyard_grain_failed_starts_total", "Attempts to start a grain on this member that have failed.", "kind")

	callOutcomes = describe("railyard_call_outcomes_total",
		"Calls that this node has made, by outcome: answered, error, not_run, unknown or canceled. The kind is a grain's, or empty.",
		"kind", "outcome")
)

func (s scrape) cluster(n *snapshot.Node) {
	c := &n.Cluster
	if c.Quorum == 0 {
		return
	}
	s.gauge(clusterMembers, float64(c.Members))
	s.flag(clusterQuorum, c.HasQuorum)
	s.flag(clusterLeft, !c.HasQuorum && c.NoQuorum == "")
	s.counter(clusterLosses, c.QuorumLosses)
	s.counter(clusterRemoved, c.Failed, "failed")
	s.counter(clusterRemoved, c.Left, "left")
	s.gauge(clusterSpare, float64(c.Spare))
	up := make(map[string]bool) // two addresses may have the same label
	for _, voter := range n.Voters {
		up[label(voter)] = true
	}
	for _, voter := range n.MissingVoters {
		up[label(voter)] = false
	}
	for voter, answers := range up {
		s.flag(clusterVoter, answers, voter)
	}
}

func (s scrape) grains(kinds []snapshot.GrainKind) {
	sums := make(map[string]snapshot.GrainKind) // two kinds may have the same label
	for _, k := range kinds {
		sum := sums[label(k.Kind)]
		sum.Running += k.Running
		sum.Activations += k.Activations
		sum.FailedStarts += k.FailedStarts
		sums[label(k.Kind)] = sum
	}
	for kind, sum := range sums {
		s.gauge(grainsRunning, float64(sum.Running), kind)
		s.counter(grainActivations, sum.Activations, kind)
		s.counter(grainFailures, sum.FailedStarts, kind)
	}
}

func (s scrape) outcomes(kinds []snapshot.Outcomes) {
	sums := make(map[[2]string]uint64) // two kinds may have the same label
	for _, k := range kinds {
		counts := map[string]uint64{
			"answered": k.Answered, "error": k.Errors, "not_run": k.NotRun, "unknown": k.Unknown, "canceled": k.Canceled,
		}
		for outcome, calls := range counts {
			sums[[2]string{label(k.Kind), outcome}] += calls
		}
	}
	for labels, calls := range sums {
		s.counter(callOutcomes, calls, labels[0], labels[1])
	}
}
