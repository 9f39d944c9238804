package session

import (
	"fmt"

	"railyard/internal/feature"
	"railyard/internal/mem"
	"railyard/rma"
	"railyard/wire"
)

// Memory that faults fails its operation and nothing else. A payload that cannot be stored is discarded, and the answer to a get that
// cannot be read is padded. A put cannot be padded, since the target would store the zeros and might notify: if its source fails in
// the middle of a frame, that connection is replaced.

var (
	errLocalFault = fmt.Errorf("local buffer: %w", rma.ErrFault)
	errTornFrame  = fmt.Errorf("session: the source of a put failed in the middle of a frame: %w", rma.ErrFault)
)

// faultCode returns the code that tells the peer of a fault in one of our regions.
func (s *Session) faultCode() wire.Code {
	if s.Has(feature.Faults) {
		return wire.CodeFault
	}
	return wire.CodeInternal
}

// fault fails an operation whose Data cannot be accessed.
func (s *Session) fault(o *Op) {
	o.padded = true
	s.send.unreadableMessage = s.send.unreadableMessage || o.Kind == LargeMessage
	if o.Kind == LargeMessage && o.transmitted() { // unlike a put, it cannot be canceled to learn its outcome
		s.fail(o, rma.Unknown(errLocalFault))
		return
	}
	s.fail(o, errLocalFault)
}

// failIfTorn ends, before a plan is made, what a fault has left unable to continue. A message cannot be canceled, and the peer holds
// later ones back for it, so an unreadable one ends the epoch: then all of them are reported to their senders.
func (g *Generation) failIfTorn() {
	switch s := g.s; {
	case s.send.unreadableMessage:
		s.Close(s.now, fmt.Errorf("%w: the payload of a message is unreadable: %w", rma.ErrEndpointDown, rma.ErrFault))
	case g.tx.torn:
		s.fence(g, errTornFrame)
	}
}

// failUnreadable fails the operations whose memory the write call could not read. The plan still pins them.
func (g *Generation) failUnreadable(out *rma.Gather) {
	for _, i := range out.Unreadable {
		if o := g.tx.owners[i].op; o != nil {
			g.s.fault(o)
			g.tx.detach(o)
		}
	}
	for i := range out.Places {
		if out.Places[i].Unreadable {
			g.s.fault(g.tx.rdmaWriteOp(i))
		}
	}
}

// detach makes the unwritten rest of begun frames independent of the operation's memory.
func (tx *writeHalf) detach(o *Op) {
	for i := range tx.rest {
		r := &tx.rest[i]
		if r.op != o {
			continue
		}
		own := make([]byte, len(r.b))
		if r.region != nil {
			o.padded = true
		} else if !mem.Copy(own, r.b) {
			tx.torn = true
		}
		r.b, r.op, r.region = own, nil, nil
	}
}

// fault discards the rest of a payload whose destination cannot be written.
func (l *landing) fault(s *Session) {
	l.dst, l.code = nil, s.faultCode()
	if l.op != nil {
		s.fault(l.op)
	}
}
