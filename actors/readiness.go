package actors

// adminNode is a node as its admin server sees it.
type adminNode struct{ *Node }

// NotReady implements problems.Readiness.
func (n adminNode) NotReady() string {
	switch status := n.hooks.Status(); {
	case n.hooks.Stop.Begun():
		return "shutting down"
	case !n.gate.ready.Load(), n.hooks.Joining.Load() > 0:
		return "starting"
	case n.hooks.WantsCluster.Load() && !n.hooks.Views.InUse():
		return "join failed"
	case status.Quorum > 0 && !status.HasQuorum:
		return "no quorum"
	case status.Quorum > 0 && n.hooks.Unmet.Load():
		return "a member has not answered"
	}
	return ""
}
