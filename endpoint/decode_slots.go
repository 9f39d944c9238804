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
	// slotLease is how long one message may keep its slot. A decoder that never returns must not stop the messages for other actors.
	slotLease = 2 * time.Second
)

// decodeSlots has an element for each message that is being decoded. Those that wait get their slots in turn.
type decodeSlots struct{ short, long chan struct{} }

func newDecodeSlots(perCPU int) decodeSlots {
	count := perCPU * runtime.GOMAXPROCS(0)
	return decodeSlots{short: make(chan struct{}, count), long: make(chan struct{}, count)}
}

func (s decodeSlots) forSize(bytes int) chan struct{} {
	if bytes <= shortMessage {
		return s.short
	}
	return s.long
}

// decodeSlot is what one message needs of its peer's slots, and of its node's.
type decodeSlot struct{ peer, node chan struct{} }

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
