package member

import (
	"errors"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/rma"
)

// maxWaiting is how many letters to one member may wait for room: as many as the items of a stream, and some.
const maxWaiting = 4096

// errBehind: a member takes its letters more slowly than they are written.
var errBehind = errors.New("member: peer's flow-control window stayed full")

// outbox sends letters to one member in their order, and keeps those for which the member's window has no room. Nobody waits for that: they
// are tried again before the next one, and with every beat.
//
// Owner: turn. Invariant: waiting has maxWaiting letters at most; more is an error, after which its owner begins anew.
type outbox struct {
	try     func(*wrapperspb.BytesValue) error // wraps rma.ErrWindowFull where there is no room
	waiting []*wrapperspb.BytesValue
}

// post sends a letter, or keeps it. After an error a letter is lost: errBehind, or why it cannot be sent.
func (o *outbox) post(letter *wrapperspb.BytesValue) error {
	if len(o.waiting) >= maxWaiting {
		return errBehind
	}
	o.waiting = append(o.waiting, letter)
	return o.flush()
}

// flush sends what there is room for.
func (o *outbox) flush() error {
	for len(o.waiting) > 0 {
		err := o.try(o.waiting[0])
		if errors.Is(err, rma.ErrWindowFull) {
			return nil
		}
		o.waiting = o.waiting[1:]
		if err != nil {
			return err
		}
	}
	return nil
}
