package endpoint

import (
	"slices"

	"railyard/rma"
	"railyard/wire"
)

// panicGoodbye writes a connection's goodbye when its session has panicked and cannot do so itself. A goodbye must begin at a frame
// boundary, so the rest of any partly written frame goes first.
//
// Owner: Endpoint.mu. Invariant: left may point into the memory of operations, which stay open until the connection is closed (see
// cleanUpAfterPanic).
type panicGoodbye struct {
	left []leftover
	// said is set once the goodbye has been handed to the connection. failed is set if the rest of the frame is unknown, so that no
	// goodbye can be sent.
	said, failed bool
}

// leftover is a buffer that has not been written. region is the region that contains it, or nil for the memory of an operation or of the
// session.
type leftover struct {
	b      []byte
	region *rma.Region
}

// keepUnwritten records what remains of a write of which n bytes went out. It stops at the first RDMA write that was not posted, because
// the frame there would announce bytes that never arrive.
func (f *panicGoodbye) keepUnwritten(out *rma.Gather, n int) {
	f.left = f.left[:0]
	end := out.Size()
	if i := slices.IndexFunc(out.Places, func(p rma.Place) bool { return p.At >= n }); i >= 0 {
		end = out.Places[i].At
	}
	pins, at := out.Pins, 0
	for i, b := range out.Bufs {
		p := leftover{}
		if len(pins) > 0 && pins[0].Index == i {
			if !pins[0].Padded {
				p.region = pins[0].Region
			}
			pins = pins[1:]
		}
		if from, to := max(n-at, 0), min(end-at, len(b)); from < to {
			p.b = b[from:to]
			f.left = append(f.left, p)
		}
		at += len(b)
	}
}

// fill fills out with the unwritten bytes, followed by the goodbye. It returns false if there is nothing more to write.
func (f *panicGoodbye) fill(l *link, out *rma.Gather) bool {
	out.Reset()
	if l.midFrame && len(f.left) == 0 && !f.said { // the write was cut short before the panic, so only the session has the rest
		err := safely(func() error {
			l.g.Rest(func(b []byte, region *rma.Region) { f.left = append(f.left, leftover{b, region}) })
			return nil
		})
		f.failed = err != nil || len(f.left) == 0
	}
	if f.failed {
		return false
	}
	for _, p := range f.left {
		if p.region != nil {
			out.AddPinned(p.b, p.region)
		} else {
			out.Add(p.b)
		}
	}
	f.left = nil
	if !f.said {
		f.said = true
		bye := (&wire.Goodbye{}).Append(nil)
		if l.checksums {
			bye = wire.InsertSums(bye, 0)
		}
		out.Add(bye)
	}
	return out.Size() > 0
}
