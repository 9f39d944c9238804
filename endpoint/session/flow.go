package session

import (
	"cmp"
	"math/bits"
	"slices"
)

// Operations that are sent in chunks form flows, which get equal shares of a lane (flow_queue.go). Within a flow the oldest goes first.
//
// A stream is a flow, and background operations are one. The rest form one for each power of two in size. So none waits for another of
// more than twice its size, and equal ones finish in turn. If each were a flow of its own, they would all finish last. Messages that are
// part of an actor's backlog form a second flow of their size, so that calls to other actors pass them.

// backgroundCost is what each byte of a background operation counts. With no share at all, a fence or a shutdown might wait for ever.
const backgroundCost = 16

// flowKey identifies a flow.
type flowKey struct {
	target     string
	sizeBits   uint8
	backlog    bool
	background bool
}

func (o *Op) flowKey() flowKey {
	switch {
	case o.background:
		return flowKey{background: true}
	case o.Notify != nil && o.Notify.Stream:
		return flowKey{target: o.Notify.Target.S}
	}
	return flowKey{sizeBits: uint8(bits.Len(uint(o.size() - 1))), backlog: o.Kind == LargeMessage && o.message().backlog}
}

// flow is the part of a lane's queue that has one key.
type flow struct {
	key      flowKey
	ops      fifo[*Op]
	unsorted int    // operations at the end of ops that sort has yet to put in their places
	due      uint64 // the virtual time of its next chunk
	serial   uint64 // decides among flows that are due at the same time
	index    int    // in flowHeap
	passed   int    // operations that the plan being built has passed over
}

func (f *flow) push(o *Op) {
	if n := f.ops.len(); o.large() && n > 0 && (f.unsorted > 0 || byAge(o, f.ops.get(n-1)) < 0) {
		f.unsorted++
	}
	f.ops.push(o)
}

// cost returns the virtual time that so many of the flow's bytes take.
func (f *flow) cost(bytes uint32) uint64 {
	if f.key.background {
		return backgroundCost * uint64(bytes)
	}
	return uint64(bytes)
}

func byAge(a, b *Op) int {
	return cmp.Or(cmp.Compare(a.startedAt, b.startedAt), cmp.Compare(a.ID, b.ID))
}

// sort puts the oldest operations first. One that has come from another lane must not wait behind the later ones here, because a
// stream or a queue of messages cannot be read past it. They come by the thousand, so they are merged in one pass.
func (f *flow) sort() {
	all := f.ops.all()
	kept := len(all) - f.unsorted
	moved := slices.Clone(all[kept:])
	slices.SortFunc(moved, byAge)
	for i, o := range slices.Backward(moved) {
		for ; kept > 0 && byAge(o, all[kept-1]) < 0; kept-- {
			all[kept+i] = all[kept-1]
		}
		all[kept+i] = o
	}
	f.unsorted = 0
}

// flowHeap implements heap.Interface. The flow that is due first is at the top.
type flowHeap []*flow

func (h flowHeap) Len() int { return len(h) }

func (h flowHeap) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].serial < h[j].serial
}

func (h flowHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *flowHeap) Push(x any) {
	f := x.(*flow)
	f.index = len(*h)
	*h = append(*h, f)
}

func (h *flowHeap) Pop() any {
	last := len(*h) - 1
	f := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return f
}
