package group

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// A kind from Store.Kind starts a host, whose id ends in hostSuffix. The member is its child. The owner and other hosts call it with
// a request as one line of JSON, and it answers with a reply as JSON. Nodes of different releases exchange these, so fields and
// operations are only added.
const (
	hostSuffix = wire.GroupHostSuffix
	memberName = "member"

	opJoin    = "join"    // start the member, with Group and Rank
	opExplain = "explain" // report the member's panic, if any
	opOffer   = "offer"   // give the member a Version; answered once it has handled that
	opPoll    = "poll"    // go on fetching the Version, and report the progress
	opWant    = "want"    // answered once the bytes of the Version from From to Have can be read
	opStop    = "stop"    // fetch no more of the Version until the next poll; answered once the gets in flight have ended
)

type request struct {
	Op      string
	Group   string `json:",omitempty"`
	Rank    int    `json:",omitempty"`
	Version uint64 `json:",omitempty"`
	Have    int    `json:",omitempty"`
	From    int    `json:",omitempty"`
	// An offer's line is followed by MessageSize bytes of the encoded message, and by the data if it has no Origin. Sizes are those of the
	// data's parts, and MaxPiece is that of its pieces.
	MessageSize int     `json:",omitempty"`
	Sizes       []int   `json:",omitempty"`
	Origin      rma.Ref `json:",omitempty"`
	MaxPiece    int     `json:",omitempty"`
	Role        role    `json:",omitzero"`
	Joined      bool    `json:",omitempty"` // in opExplain: answer once the member has handled Joined
	Reader      string  `json:",omitempty"` // in opWant: the id of a host that needs opStop before the copy is released
}

// hostID is a host's PID. Via lists all addresses of its node, since the one in the PID may be down.
type hostID struct{ Address, ID, Via string }

type reply struct {
	Have   int     `json:",omitempty"` // for opPoll, the bytes that have arrived; for opWant, where those end that can be read from Ref
	Ref    rma.Ref `json:",omitempty"`
	Relays bool    `json:",omitempty"` // for opJoin, and always set: an owner of v0.13.0 gives a host no Role without it
	Peers  int     `json:",omitempty"` // for opJoin: the MaxPeers of the host's node, if that is set
	Panic  string  `json:",omitempty"`
	Error  string  `json:",omitempty"`
	Code   string  `json:",omitempty"` // the key of Error's sentinel
}

var sentinels = map[string]error{"limit": rma.ErrLimit, "alloc": actors.ErrAlloc, "closed": actors.ErrPoolClosed,
	"type": actors.ErrUnknownType, "payload": actors.ErrBadPayload}

// hostError is a reply's Error or Panic.
type hostError struct {
	text  string
	cause error
}

func (e *hostError) Error() string { return e.text }
func (e *hostError) Unwrap() error { return e.cause }

func (r request) encode(tail []byte) []byte {
	line, _ := json.Marshal(r) // no field can fail
	return append(append(line, '\n'), tail...)
}

func (r reply) encode(err error) []byte {
	for code, sentinel := range sentinels {
		if errors.Is(err, sentinel) {
			r.Code = code
		}
	}
	if err != nil {
		r.Error = err.Error()
	}
	text, _ := json.Marshal(r) // no field can fail
	return text
}

func call(ctx context.Context, node *actors.Node, host *actor.PID, encoded []byte) (r reply, err error) {
	text, err := actors.Ask[[]byte](actors.FailFast(ctx), node, host, encoded)
	if errors.Is(err, rma.ErrNoRoute) && errors.Is(err, rma.ErrEndpointDown) && !errors.Is(err, rma.ErrOutcomeUnknown) {
		// The node refuses connections while its session lasts. A broadcast learns that it is silent from a call that stays open.
		text, err = actors.Ask[[]byte](ctx, node, host, encoded)
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	switch {
	case r.Panic != "":
		err = &hostError{"the member has panicked: " + r.Panic, &supervision.PanicError{Value: r.Panic}}
	case r.Error != "":
		err = &hostError{"at " + host.Address + ": " + r.Error, sentinels[r.Code]}
	}
	return r, err
}

// layout returns where each part of a version begins in a copy, and the copy's size.
func layout(sizes []int) (offsets []int, total int, err error) {
	const alignment, limit = 64, 1 << 46
	for _, size := range sizes {
		offset := (total + alignment - 1) / alignment * alignment
		if size < 0 || size > limit-offset {
			return nil, 0, rma.ErrTooLarge
		}
		offsets, total = append(offsets, offset), offset+size
	}
	return offsets, total, nil
}
