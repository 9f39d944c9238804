package session

import (
	"slices"
	"time"

	"railyard/rma"
	"railyard/wire"
)

// OpKind says what an operation does.
type OpKind uint8

// The kinds of operations. Serve and LargeMessage are the session's own.
const (
	Put OpKind = iota + 1
	Get
	Flush
	Serve        // the data of a get that the peer asked for
	LargeMessage // the body of a message that travels in chunks
)

// Op is one operation. The owner fills Kind, Fence, and what stands from Region to User, and passes it to Start.
//
// Owner: the session, from Start until its Completed effect; then the application again.
// Invariant: pins counts the open brackets whose plan names Data, posted the places of it; the operation does not end while
// one of them is above 0.
//
// Many are open at once, and much of what a small one costs is to touch this again when it has gone cold. So it is small, and what few
// need stands apart.
type Op struct {
	Kind OpKind
	// Fence: start only after everything before it, messages among it, is acknowledged.
	Fence bool
	// Unhurried: of a put whose end nobody waits for.
	Unhurried bool

	gaveUp     bool // a large message that was given back as undelivered
	lent       bool // Data is the session's
	begun      bool // a frame of it may have been written
	held       bool // waits for its turn (Fence)
	canceling  bool // taken back; the target's verdict is open
	ended      bool // its end is decided; it waits for pins
	done       bool // Completed has been said
	abandoned  bool // no card may read Data any longer than it must
	quits      bool // it ends as canceled, so nothing of it may land any more
	emptyTaken bool // the one empty chunk of an empty put has been taken
	verdict    bool // a get's verdict has come
	asking     bool // its Cancel is not answered
	padded     bool // Serve: zeros went instead of data
	told       bool // a transport was told of it, and may come back to it at any time
	piece      bool // a get for one piece of the vectored get in User
	requestDue bool // its get request or notification is queued when a transport first accepts it
	quick      bool // Serve: counted in targetState.quick
	final      bool // Serve: its data frame is also its verdict
	pins       int32
	// posted is its places that a card may still read Data for; stray, those that may still land at the target though their
	// queue pair here is gone.
	posted, stray int32
	out           int32 // its counted frames that are owed, planned, or sent and not yet acknowledged

	// Place is the owner's, as User is.
	Place uint32

	Region uint64
	Token  [16]byte
	Offset uint64
	// Data is the source of a put, the destination of a get.
	Data []byte
	// Notify is sent with a put and delivered when all its bytes are visible; nil: none.
	Notify *Message
	// User is the owner's. The session's own have here what Data belongs to: a *rma.Region, or a *queued without its body.
	User any

	ID        wire.OpID
	startedAt time.Duration // when it was started
	wave      uint64        // which it belongs to; of what is held: the one that must be the oldest
	next      uint64        // bytes of Data taken for chunks so far; of a get, those that have come
	vector    *vector       // nil unless it is vectored
	setbacks  *setbacks     // nil for most
	on        []*Generation // where it is offered and not yet worked off; may be memory of one of them (Generation.itself)
	chained   *Op           // in the table of open operations
}

// region is where the data of a get that the peer asked for lies; nil for all others.
func (o *Op) region() *rma.Region {
	if o.Kind != Serve {
		return nil
	}
	return o.User.(*rma.Region)
}

// envelope is a large message without its body.
func (o *Op) envelope() *queued { return o.User.(*queued) }

// setbacks is what an operation has only where something did not go at once, or not well.
type setbacks struct {
	returned []span // parts that came back from a settled generation or an unwritten plan
	strikes  uint8  // how often a frame of it was rejected with its generation
	rejected error  // why it is being taken back by the session itself
	err      error  // how it ended
}

// setback gives the operation's setbacks, to add one.
func (o *Op) setback() *setbacks {
	if o.setbacks == nil {
		o.setbacks = new(setbacks)
	}
	return o.setbacks
}

// err is how the operation ended; nil where it went well, or is open.
func (o *Op) err() error {
	if o.setbacks == nil {
		return nil
	}
	return o.setbacks.err
}

// returned is the parts of Data that have to be taken again.
func (o *Op) returned() []span {
	if o.setbacks == nil {
		return nil
	}
	return o.setbacks.returned
}

// resolve decides how the operation ends: nothing of it has to be taken any more.
func (o *Op) resolve(err error) {
	o.ended = true
	if err != nil || o.setbacks != nil {
		b := o.setback()
		b.returned, b.err = nil, err
	}
}

// span is a part of an operation's bytes, and their checksum where that is known.
type span struct {
	at, n  uint64
	sum    uint64
	summed bool
}

// unsent tells whether bytes of the operation wait to be taken by a lane.
func (o *Op) unsent() bool {
	if o.ended || o.canceling || o.held {
		return false
	}
	switch o.Kind {
	case Put:
		if o.size() == 0 && !o.emptyTaken {
			return true
		}
	case Serve, LargeMessage:
	default:
		return false
	}
	return o.next < uint64(o.size()) || len(o.returned()) > 0
}

// enter notes that the generation has the operation in its queue. Most are in one, which has the memory for that.
func (o *Op) enter(g *Generation) {
	if len(o.on) == 0 {
		o.on = g.itself[:]
	} else {
		o.on = append(o.on, g)
	}
}

// off notes that the generation no longer has the operation in its queue.
func (o *Op) off(g *Generation) {
	last := len(o.on) - 1
	switch i := slices.Index(o.on, g); {
	case i < 0:
	case last == 0:
		o.on = nil
	default: // its own memory
		o.on[i], o.on[last] = o.on[last], nil
		o.on = o.on[:last]
	}
}
