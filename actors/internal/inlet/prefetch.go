package inlet

import (
	"unsafe"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/protoactor"
)

// Group is how many messages Prefetch takes.
const Group = 8

// footprint holds the addresses that delivering to a process touches, up to the first zero. They keep nothing alive.
type footprint [3 + protoactor.FootprintSize]uintptr

func footprintOf(r *Recipient) (f footprint) {
	lines := append(make([]uintptr, 0, len(f)), address(r), address(&r.prompt), address(r.actor))
	if own := r.Inbox(); own != nil {
		lines = own.appendFootprint(lines)
	}
	copy(f[:], r.box.AppendFootprint(lines))
	return f
}

func (b *Inbox) appendFootprint(lines []uintptr) []uintptr {
	lines = append(lines, address(b), address(&b.mu), address(&b.taken), address(&b.suspended))
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.idle && cap(b.user) > 0 && cap(b.taken) > 0 {
		lines = append(lines, address(unsafe.SliceData(b.user)), address(unsafe.SliceData(b.taken)))
	}
	return lines
}

func address[T any](p *T) uintptr { return uintptr(unsafe.Pointer(p)) }

// Prefetch loads the state of the messages' targets into the CPU cache, and returns how many runs of one target there are.
//
// With thousands of actors, each of the dozen pointers from a name to its mailbox is a cache miss. Following them one level at a time
// for the whole group lets the misses overlap.
func Prefetch(group []session.Delivery) (runs int) {
	notes, lines := make([]*endpoint.Notes, 0, Group), make([]uintptr, 0, 2*Group)
	var last *session.Name
	for i := range group {
		if name := group[i].Target; name != last && name != nil {
			last = name
			runs++
			if n := endpoint.NotesOf(name); n != nil {
				notes, lines = append(notes, n), append(lines, address(n), address(unsafe.StringData(name.S)))
			}
		}
	}
	prefetchLines(lines)
	accounts := make([]*account, 0, Group)
	for _, n := range notes {
		if a, ok := n.Target.Load().(*account); ok {
			accounts = append(accounts, a)
		}
	}
	inlets := make([]*Inlet, 0, Group)
	for _, a := range accounts {
		if l := a.inlet.Load(); l != nil {
			inlets = append(inlets, l)
			l.prefetch()
		}
	}
	for _, l := range inlets {
		prefetchLines(l.footprint[:])
	}
	return runs
}

func (l *Inlet) prefetch() {
	var lines [unsafe.Sizeof(*l)/protoactor.CacheLine + 1]uintptr
	for i := range lines {
		lines[i] = address(l) + uintptr(i)*protoactor.CacheLine
	}
	prefetchLines(lines[:])
}

// prefetchNext runs ahead of a loop that polls the inlets. Polling reads a footprint only up to the mailbox's counters.
func prefetchNext(inlets []*Inlet) {
	const ahead, polled = 4, 5
	if len(inlets) > 2*ahead {
		inlets[2*ahead].prefetch()
		prefetchLines(inlets[ahead].footprint[:polled])
	}
}
