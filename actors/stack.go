package actors

// sendDepth is roughly the stack that a Send needs to reach the socket, in bytes.
const sendDepth = 3 << 10

// growStack makes the runtime grow a small stack once, by the size of this frame alone; callers pass false. An actor that was idle runs
// on a new goroutine, whose stack would otherwise grow again in the middle of the write, with some twenty frames to move. That doubles
// the time of an idle round trip: see the report's ping.
//
//go:noinline
func growStack(use bool) {
	if use {
		keepFrame(new([sendDepth]byte))
	}
}

//go:noinline
func keepFrame(*[sendDepth]byte) {}
