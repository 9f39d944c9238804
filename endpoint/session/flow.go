package session

import (
	"cmp"
	"math/bits"
	"slices"
)

// Operations that are sent in chunks form flows, which share a lane (flow_queue.go). Within a flow the oldest goes first. The oldest
// foreground operation of all gets at least half, because a program may need it before it can use the others.
//
// A stream is a flow, and background operations are one. The rest form one for each power of two in size. So none waits for another of
// more than twice its size, and equal ones finish in turn. If each were a flow of its own, they would all finish last.
//
// Several large messages to one actor count as one operation (target_queue.go). Such queues have a second flow for each size, so that they
// neither wait for single operations nor hold those up.

// backgroundCost is what each byte of a background operation counts. With no share at all, a fence or a shutdown might wait for ever.
const backgroundCost = 16

// flowKey identifies a flow.
type flowKey struct {
	target     string
	sizeBits   uint8
	several    bool
	background bool
}

func (o *Op) flowKey() flowKey {
	switch {
	case o.Background:
		return flowKey{background: true}
	case o.Notify != nil && o.Notify.Stream:
		return flowKey{target: o.Notify.Target.S}
	case o.Kind == LargeMessage:
		return o.message().targetQueue.key
	}
	return flowKey{sizeBits: sizeBits(uint64(o.size()))}
}

// sizeBits returns the exponent of the least power of two that holds so many bytes.
func sizeBits(bytes uint64) uint8 { return uint8(bits.Len64(bytes - 1)) }

// flow is the part of a lane's queue that has one key.
type flow struct {
	key      flowKey
	ops      fifo[*Op]
	unsorted int    // operations at the end of ops that sort has yet to put in their places
	due      uint64 // the virtual time of its next chunk
	serial   uint64 // decides among flows that are due at the same time
	index    int    // in flowHeap
	ageIndex int    // in ageHeap, while it is there
	passed   int    // operations that the plan being built has passed over
}

// push adds an operation, and reports whether it is now the first. Of large operations, the first is always the oldest.
func (f *flow) push(o *Op) (first bool) {
	n := f.ops.len()
	if o.large() && n > 0 && (f.unsorted > 0 || byAge(o, f.ops.get(n-1)) < 0) {
		if byAge(o, f.ops.get(0)) < 0 {
			f.ops.pushFront(o)
			return true
		}
		f.unsorted++
	}
	f.ops.push(o)
	return n == 0
}

// extract removes those of some large operations that are in the flow, and returns them. It does not visit the flow's other operations.
func (f *flow) extract(ops []*Op) (found []*Op) {
	f.sort()
	var positions []int
	for _, o := range ops {
		if i, ok := slices.BinarySearchFunc(f.ops.all(), o, byAge); ok {
			positions = append(positions, i)
			found = append(found, o)
		}
	}
	slices.Sort(positions)
	f.ops.removeAll(positions)
	return found
}

// cost returns the virtual time that so many of the flow's bytes take.
func (f *flow) cost(bytes uint32) uint64 {
	if f.key.background {
		return backgroundCost * uint64(bytes)
	}
	return uint64(bytes)
}

// byAge orders operations by their start. No two are equal: a reply has the peer's ID, but differs from our operations in its kind.
func byAge(a, b *Op) int {
	return cmp.Or(cmp.Compare(a.startedAt, b.startedAt), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Kind, b.Kind))
}

// sort puts the oldest operations first. One that has come from another lane must not wait behind the later ones here, because a
// stream or a queue of messages cannot be read past it. They come by the thousand, so they are merged in one pass.
func (f *flow) sort() {
	all := f.ops.all()
	kept := len(all) - f.unsorted
	moved := slices.Clone(all[kept:])
	slices.SortFunc(moved, byAge)
	for i, o := range slices.Backward(moved) {
		older, _ := slices.BinarySearchFunc(all[:kept], o, byAge)
		copy(all[older+i+1:], all[older:kept])
		kept = older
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

// ageHeap implements heap.Interface, for flows that have operations. The one whose first operation is the oldest is at the top.
type ageHeap []*flow

func (h ageHeap) Len() int { return len(h) }

func (h ageHeap) Less(i, j int) bool { return byAge(h[i].ops.get(0), h[j].ops.get(0)) < 0 }

func (h ageHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].ageIndex = i
	h[j].ageIndex = j
}

func (h *ageHeap) Push(x any) {
	f := x.(*flow)
	f.ageIndex = len(*h)
	*h = append(*h, f)
}

func (h *ageHeap) Pop() any {
	last := len(*h) - 1
	f := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return f
}
