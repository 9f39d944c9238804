package endpoint

import (
	"runtime"
	"slices"
	"time"
)

// This file bounds how many large messages are decoded at once. Each decoder that runs delays every other goroutine by a time slice.

const (
	// One peer, and all peers together, have so many slots for each CPU. One peer can use every CPU, and still leaves slots for others.
	peerSlots, nodeSlots = 1, 2
	// slotTime is how long one message may keep its slots. A decoder that never returns must not stop the messages for other actors.
	slotTime = 2 * time.Second
	// A message keeps the node's slot for less: a short one for shortSlotTime, and any other for timePerByte, which is eight times what
	// JSON takes. A decoder that needs longer is most likely waiting for I/O, and would hold up other peers while the CPUs are idle.
	shortSlotTime = 20 * time.Millisecond
	timePerByte   = 200 * time.Nanosecond
)

// sizeClasses has the longest message of each class but the last. Each class has its own slots at the node, so that no message waits for
// much longer ones of other peers. The first has the short messages, which JSON decodes within a time slice.
var sizeClasses = [...]int{256 << 10, 1 << 20, 8 << 20}

// decodeSlots has, by size class, an element for each message that is being decoded. Those that wait get their slots in turn.
type decodeSlots [len(sizeClasses) + 1]chan struct{}

func newNodeSlots() (slots decodeSlots) {
	for class := range slots {
		slots[class] = make(chan struct{}, nodeSlots*runtime.GOMAXPROCS(0))
	}
	return slots
}

// newPeerSlots returns slots that all classes but the first share.
func newPeerSlots() (slots decodeSlots) {
	count := peerSlots * runtime.GOMAXPROCS(0)
	long := make(chan struct{}, count)
	for class := range slots {
		slots[class] = long
	}
	slots[0] = make(chan struct{}, count)
	return slots
}

// decodeSlot is what one message needs of its peer's slots, and of its node's.
type decodeSlot struct {
	peer, node chan struct{}
	nodeTime   time.Duration
}

func newDecodeSlot(peer, node decodeSlots, bytes int) decodeSlot {
	class, _ := slices.BinarySearch(sizeClasses[:], bytes)
	if class == 0 {
		return decodeSlot{peer[class], node[class], shortSlotTime}
	}
	return decodeSlot{peer[class], node[class], min(time.Duration(bytes)*timePerByte, slotTime)}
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
