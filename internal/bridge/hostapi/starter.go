package hostapi

// Starter is a Host that is not ready for peers as soon as its listeners are open.
type Starter interface {
	// Ready reports whether peers may connect. It does not block, and once true it stays so.
	Ready() bool
	// AwaitsReply reports whether a call or future of the host waits for another node.
	AwaitsReply() bool
}
