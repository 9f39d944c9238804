package actors

// adminNode is a node as its admin server sees it.
type adminNode struct{ *Node }

// NotReady implements problems.Readiness.
func (n adminNode) NotReady() string {
	switch status := n.hooks.Status(); {
	case n.hooks.Stop.Begun():
		return "shutting down"
	case !n.gate.ready.Load():
		return "starting"
	case status.Quorum > 0 && !status.HasQuorum:
		return "no quorum"
	}
	return ""
}
