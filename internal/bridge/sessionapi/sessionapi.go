// Package sessionapi declares the part of a session that only the library uses. Keeping it here leaves it out of the documentation and
// the compatibility promise of session.Session.
package sessionapi

import (
	"time"

	"railyard/internal/base/iova"
)

// Session is what an orderly end (docs/internals/protocol.md, rule 9) and the texts of errors need of a *session.Session. The session's
// owner calls it under its lock.
type Session interface {
	// RefusePuts refuses every put of the peer that has not fully arrived.
	RefusePuts()
	// RefuseNotifications does so for the puts that carry a notification, unless except reports true for its target. It reports whether
	// an earlier notification has yet to be delivered, and may be repeated.
	RefuseNotifications(except func(target string) bool) (delivering bool)
	// DeclineSlowMessages precedes this end's last call. It declines each message that asks for a decode ack, now or later, unless a
	// decode queue has taken it.
	DeclineSlowMessages()
	// DecodeQueues returns, for each target that has a decode queue, the number of the peer's newest large message to it.
	DecodeQueues() (newest map[string]uint64)
	// Decoding counts the large messages with a number of at most upTo that the target's decode queue has yet to deliver. Each counts until
	// the small ones behind it are delivered too.
	Decoding(target string, upTo uint64) (messages int)
	// HandleDecodeAck takes the payload of a message to DecodeAckTarget.
	HandleDecodeAck(now time.Duration, payload []byte)
	// DecodeQueuesBehind reports whether the readers that got a delivery for CatchUpTarget have to wait.
	DecodeQueuesBehind() bool
	// Undecoded returns how many of this end's messages have arrived and await a decode ack, and whether nothing else is in flight.
	Undecoded() (messages int, only bool)
	// AwaitsDecoding reports whether a put has not begun because earlier messages to the actor that it notifies await a decode ack.
	AwaitsDecoding(Op) bool
	// HoldNewWork follows the peer's last call. Gets that have begun go on, puts that have more to send are canceled, and such large
	// messages stop. Those messages, and all operations that have not begun, fail with a known outcome when the session ends.
	HoldNewWork()
	// Finishing reports whether some of the work that had begun at HoldNewWork is still open.
	Finishing() bool
	// Transferring reports whether a put or get of this end is in flight, or waits only for the rails.
	Transferring() bool
	// Serving reports whether a get of the peer is being answered.
	Serving() bool
	// Progress returns a number that changes whenever counted frames or their payloads arrive, or are acknowledged.
	Progress() uint64
	// MarkBackground applies rma.Background to an operation that has yet to start.
	MarkBackground(Op)
	// MarkSaturated marks a put of a stream that keeps its window full. It needs no lock.
	MarkSaturated(Op)
	// UseCPU makes the session count its writes with those of the node's other sessions. It precedes the first lane.
	UseCPU(*CPU)
	// Answered reports whether the peer has replied to a ping on a generation.
	Answered(Generation) bool
	// SplitKey gives the keys of a region that is exposed in several pieces. Generation.Mapped follows, under the same lock.
	SplitKey(g Generation, region uint64, pieces iova.Pieces)
	// TestsHCA reports whether the owner must test the HCA of a generation whenever it calls Generation.ReportSocket.
	TestsHCA(Generation) bool
	// ReportSilence takes the result of that test.
	ReportSilence(Generation, Silence)
	// Stall returns how long the traffic of a retired generation, which fell silent at since, waited for other rails. It reports false if
	// that took until the retirement.
	Stall(g Generation, since time.Duration) (waited time.Duration, ok bool)
	// TakeOutage returns how long traffic has waited while every connection was silent, once for each such outage. It precedes Trust.
	TakeOutage(now time.Duration) time.Duration
	// HeardSince reports whether anything has arrived from the peer after a time.
	HeardSince(time.Duration) bool
	// Supervision returns how many pings and recalls this end has sent.
	Supervision() (pings, recalls uint64)
	// OverloadAllowance returns how much longer than usual an answer may take before it counts as late.
	OverloadAllowance() time.Duration
	// Locate returns how far a call has come whose request the session has taken. id is the target of its reply.
	Locate(target, sender, id string) Stage
}

// Stage is how far a call has come.
type Stage uint8

// The stages.
const (
	Unconfirmed   Stage = iota // the peer has not acknowledged the request
	Crowded                    // too many messages are in flight to search them all
	Held                       // it has arrived, but an earlier large message to its actor has not
	Arrived                    // the peer's node has it
	Replying                   // a part of the reply has arrived
	Decoding                   // the peer has yet to decode the request
	DecodingReply              // this node has yet to decode the reply
)

// Generation is a *session.Generation.
type Generation interface{ LostBytes() uint64 }

// Core is a *session.Session, which this package cannot import.
type Core interface{ Closed() error }

// Of returns the library's view of a session. Package session sets it when it is initialized.
var Of func(Core) Session

// Op is a *session.Op.
type Op interface{ Unused() bool }

// Silence is the result of verbsapi.Views.TestHCA.
type Silence struct {
	For    time.Duration // 0: the HCA has completed a request, or that is not known
	Oldest int           // the length of the request that has to complete first
}

// ErrSilentHCAs is the cause of a generation's end if the tests of both ends have failed. It is a net.Error that has timed out, which
// supervision blames on the path.
var ErrSilentHCAs error = silentHCAsError{}

type silentHCAsError struct{}

func (silentHCAsError) Error() string {
	return "neither RDMA device gets a response from the other, although another rail works"
}

func (silentHCAsError) Timeout() bool   { return true }
func (silentHCAsError) Temporary() bool { return true }
