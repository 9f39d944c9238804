package session

import (
	"time"

	"railyard/rma"
	"railyard/wire"
)

// sendQueue holds what is assigned to a generation and not yet written.
//
// Invariant: unplanned is the size of the segments in segs that are not sealed.
type sendQueue struct {
	segs      fifo[*segment]
	unplanned int
	assigned  int        // roughly, the bytes of operations that wait for this lane alone
	counted   fifo[item] // small counted frames: get requests, notifies, forgets, verdicts on gets
	offers    fifo[*Op]  // bulk
	small     fifo[*Op]  // operations of at most smallOp bytes: ahead of bulk
	unsent    batch
	promised  uint64   // bytes that another lane leaves to this one, while it fills a plan
	defined   []uint64 // a bit for each slot of table that this stream has defined
	table     *Identity
}

// len returns how many entries Fill can choose from.
func (q *sendQueue) len() int { return q.segs.len() + q.counted.len() + q.small.len() + q.offers.len() }

// writeHalf is the write call in progress, and what the previous one left unfinished.
//
// Owner: the holder of the write token, from Fill to Wrote. Invariant: rest is written before anything else.
type writeHalf struct {
	token      bool // somebody writes, or has been told to
	writing    bool // between Fill and Wrote
	plan       []planned
	owners     []owner // of each buffer in the plan
	rest       []slice // what is left of a begun frame, and control frames behind it
	restFrames uint32  // counted frames that are whole once the first restBytes bytes of rest are written
	restBytes  int
	torn       bool     // rest lacks bytes that could not be read, so the stream cannot continue
	scratch    []byte   // memory of headers, control frames and small payloads in this plan
	copies     [][]byte // free, of answers to gets, where there are checksums
	captures   []capture
	group      []slice // payloads, in the plan that is being made, whose headers go ahead of them
}

// outstanding counts our frames until the peer acknowledges them.
//
// Invariant: acked <= sent and whole <= sent; items holds exactly the frames acked+1 to sent.
type outstanding struct {
	sent       uint64 // frames whose first byte was written
	whole      uint64 // frames written to their last byte
	acked      uint64
	earlyAck   uint64 // an acknowledged count that overtook the end of our write call
	items      fifo[item]
	bulk       int    // bulk bytes planned or in flight
	inFlight   uint64 // bytes of counted frames planned, or sent and not acknowledged
	messages   int    // bytes of segments queued or in flight
	chunks     int    // chunks of puts planned, or sent and not acknowledged
	ackedBytes uint64 // total bytes acknowledged
	queued     uint64 // messages put on this generation
	qAcked     uint64 // and how many of them are acknowledged
	timed      uint64 // of them, the one whose way is being measured; 0: none
	timedAt    time.Duration
	peerAck    uint64 // the highest count of the peer's acks that we processed
}

// controlQueue is the control state that the next Fill encodes.
//
// Invariant: todo has no duplicates.
type controlQueue struct {
	beatAsk, beatAnswer bool
	creditSent          uint64
	todo                []control
}

// readHalf is the read call in progress and the position of the parser.
//
// Owner: the reader, from Want to the last Delivered. Invariant: buf[r:w] has arrived and is not yet parsed.
type readHalf struct {
	reading  bool
	soon     bool        // small operations, one at a time: see pollMessageBytes
	buf      []byte      // what arrived between bulk payloads
	lent     *ReadBuffer // borrowed: buf is that, and own what it was
	own      []byte
	plenty   bool // the last call brought as much as buf holds: the next one may bring more
	r, w     int
	waste    []byte // where unwanted payload is read to
	run      run
	pause    pause
	call     readCall
	land     landing
	next     fifo[landing] // the payloads behind that one whose headers are here already
	parts    []rma.Part    // memory for Want
	rec      wire.Record   // the last one of the buffer's
	names    [3]*Name      // in it: target, sender, type
	batch    int           // bytes of a batch body still to come
	batchN   int           // messages of it still to come
	defs     []*Name
	parsed   uint64 // counted frames parsed in this bracket, not yet counted
	deliver  []Delivery
	draining []*hold
	err      error // what was wrong with the stream; said once the deliveries before it are done
	rejected bool
	awaited  []wire.OpID // canceled operations whose verdict waits for this read call
}

// readCall describes the read call whose bytes are being parsed.
type readCall struct {
	bytes      int
	ackedBytes uint64 // outstanding.ackedBytes before it
	payload    uint64 // size of the operation that it continued
	answers    int    // gets that it has answered in full
}

// ackState is what we have applied of the peer's frames, and when we tell it so.
//
// Invariant: ackSent <= applied; a refusal stays until seen covers its frame.
type ackState struct {
	applied  uint64 // counted frames applied
	refusals []wire.Refusal
	seen     uint64 // the highest count of ours that the peer has seen
	ackSent  uint64
	ackNow   bool
	ackHeld  bool // until the next chunk, which has begun to arrive, is here, or nothing is there to be read
	seenDue  bool // the peer is to be told what we have seen of its acks
	ackAt    time.Duration
	ackBytes int
}

// liveness holds the measurements from which a rail's health is derived.
//
// Invariant: answered never decreases.
type liveness struct {
	heard    time.Duration
	pings    [16]ping
	pingSeq  uint64
	answered time.Duration // send time of the newest ping or frame known to be answered
	oldest   time.Duration // send time of the oldest unanswered ping; 0: none
	echo     uint64
	echoAt   time.Duration
}

// retirement is a generation's progress from suspicion to settlement.
//
// Invariant: settled implies havePeer, and peerFinal does not change once havePeer is set.
type retirement struct {
	lost      uint64 // inFlight when it was fenced
	rerouted  uint64 // inFlight when it was settled, all of which went elsewhere
	cause     error
	suspectAt time.Duration
	// stalled: while it was suspect, no lane was heard.
	stalled bool
	// graceEnd is when a suspect that another lane has outlived is retired, if it has shown no life since lastSign; 0: no lane has.
	graceEnd     time.Duration
	lastSign     sign
	retireAt     time.Duration // when Retired is said again
	peerFinal    uint64
	havePeer     bool // peerFinal is known
	peerRejected bool
	peerRefusals wire.Refusals
	peerFenced   bool // the peer's HCA applies no more RDMA writes
	peerHas      bool // the peer has our final count
	settled      bool // our side of it has been worked off
}
