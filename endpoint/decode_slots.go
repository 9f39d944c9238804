package endpoint

import (
	"runtime"
	"time"
)

// This file bounds how many large messages are decoded at once. Each decoder that runs delays every other goroutine by a time slice.

const (
	// One peer, and all peers together, have so many slots for each CPU. One peer can use every CPU, and still leaves slots for others.
	peerSlots, nodeSlots = 1, 2
	// shortMessage is the size up to which JSON is decoded within a time slice. Such messages have slots of their own.
	shortMessage = 256 << 10
	// slotTime is how long one message may keep its slots. A decoder that never returns must not stop the messages for other actors.
	slotTime = 2 * time.Second
	// shortSlotTime replaces that for the node's slot of a short message. A decoder that needs longer is most likely waiting for I/O, and
	// would hold up other peers while the CPUs are idle.
	shortSlotTime = 20 * time.Millisecond
)

// decodeSlots has an element for each message that is being decoded. Those that wait get their slots in turn.
type decodeSlots struct{ short, long chan struct{} }

func newDecodeSlots(perCPU int) decodeSlots {
	count := perCPU * runtime.GOMAXPROCS(0)
	return decodeSlots{short: make(chan struct{}, count), long: make(chan struct{}, count)}
}

// decodeSlot is what one message needs of its peer's slots, and of its node's.
type decodeSlot struct {
	peer, node chan struct{}
	nodeTime   time.Duration
}

func newDecodeSlot(peer, node decodeSlots, bytes int) decodeSlot {
	if bytes <= shortMessage {
		return decodeSlot{peer.short, node.short, shortSlotTime}
	}
	return decodeSlot{peer.long, node.long, slotTime}
}

// acquire reports false if ended is closed first. It takes the peer's slot first, so that one peer cannot fill the node's queue.
func (s decodeSlot) acquire(ended <-chan struct{}) bool {
	select {
	case s.peer <- struct{}{}:
	case <-ended:
		return false
	}
	select {
	case s.node <- struct{}{}:
		return true
	case <-ended:
		<-s.peer
		return false
	}
}

func (s decodeSlot) release() {
	<-s.node
	<-s.peer
}

// use runs a decoder, and frees each of the slots when that returns or its time is up.
func (s decodeSlot) use(decode func()) {
	defer freeAfter(s.peer, slotTime)()
	defer freeAfter(s.node, s.nodeTime)()
	decode()
}

// freeAfter frees a slot after that time, or when its result is called.
func freeAfter(slot chan struct{}, limit time.Duration) (free func()) {
	timer := time.AfterFunc(limit, func() { <-slot })
	return func() {
		if timer.Stop() {
			<-slot
		}
	}
}
