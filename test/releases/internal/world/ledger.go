package world

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/releases/internal/program"
)

// Result is what came of a run.
type Result struct {
	Flows []Outcome
	// Heap is the live heap of all nodes at program.Horizon, in bytes.
	Heap int
}

// Outcome is what came of a flow.
type Outcome struct {
	// Lost counts the messages that were refused, failed or never processed. Cause is the error of the first.
	Lost  int
	Cause string `json:",omitempty"`
	// Stranded counts those among them that never reached the target, although their send had returned without a failure.
	Stranded int `json:",omitempty"`
	// Shutdown is how long that of the sender's node took, if it had one.
	Shutdown time.Duration `json:",omitempty"`
	// Arrived measures up to the target's node, and Done up to the end of processing, or to the result of a request or put.
	Arrived, Done Progress
}

// Progress is how fast a flow's messages have reached some point.
type Progress struct {
	// Bytes counts those before program.Horizon.
	Bytes int
	// Worst and Median are over the rounds, from the start of one to its last message. Median counts only those that begin under load,
	// before program.Horizon. A flow whose first round outlasts the floods would otherwise have the median of an idle network.
	Worst, Median time.Duration
}

// record follows one message. A time is 0 until it has come.
type record struct {
	id, flow, round      int
	began, arrived, done time.Duration // began is the start of its round
	failed               time.Duration
	cause                error
	accepted             bool // its send has returned, and it had not failed by then
	received             bool // an actor has got it; arrived does not show that, because a dead letter is decoded too
}

// lastMeasured is the latest time that counts in a round. When targets speed up after it depends on how long shutdowns take.
const lastMeasured = program.Horizon + program.Patience + 2*time.Second

// errHorizon withdraws the message that a flood was trying to send when it ended.
var errHorizon = errors.New("the flood has ended")

// ledger records every message.
type ledger struct {
	program *program.Program
	start   time.Time
	trace   bool
	// payloads holds the numbers 0, 1, 2 … in four bytes each. A message is the slice that starts at its id, so it takes no memory, and
	// the heap shows only what the nodes allocate.
	payloads []byte

	mu      sync.Mutex
	records []*record // by id
	byFlow  [][]*record
}

func newLedger(p *program.Program, trace bool) *ledger {
	messages, largest := 0, 0
	for _, f := range p.Flows {
		messages, largest = messages+f.Rounds*f.Burst, max(largest, f.Size, f.Reply)
	}
	l := &ledger{program: p, start: time.Now().Add(-1), trace: trace, payloads: make([]byte, 4*messages+largest),
		byFlow: make([][]*record, len(p.Flows))}
	for id := range messages {
		binary.BigEndian.PutUint32(l.payloads[4*id:], uint32(id))
	}
	return l
}

func (l *ledger) now() time.Duration { return time.Since(l.start) }

func (l *ledger) tracef(format string, args ...any) {
	if l.trace {
		fmt.Fprintf(os.Stderr, "%9.4f %s\n", l.now().Seconds(), fmt.Sprintf(format, args...))
	}
}

func (l *ledger) add(flow, round int, began time.Duration) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &record{id: len(l.records), flow: flow, round: round, began: began}
	l.records, l.byFlow[flow] = append(l.records, r), append(l.byFlow[flow], r)
	l.tracef("flow %d message %d offered", flow, r.id)
	return r
}

func (l *ledger) payload(r *record, size int) []byte { return l.payloads[4*r.id:][:size:size] }

// recordOf returns the record of a message or reply, or nil for anything else.
func (l *ledger) recordOf(message any) *record {
	payload, _ := message.([]byte)
	if n, ok := message.(*note); ok {
		payload = n.payload
	}
	if len(payload) < 4 || payload[0] != 0 { // a long poll has no record
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.records[binary.BigEndian.Uint32(payload)]
}

func (l *ledger) arrive(r *record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.arrived == 0 {
		r.arrived = l.now()
		l.tracef("flow %d message %d arrived", r.flow, r.id)
	}
}

// finish records the end of a message: success if err is nil.
func (l *ledger) finish(r *record, err error) {
	if err == nil {
		l.arrive(r)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		r.done = l.now()
		l.tracef("flow %d message %d done", r.flow, r.id)
	} else if r.cause == nil {
		r.cause, r.failed = err, l.now()
		l.tracef("flow %d message %d failed: %v", r.flow, r.id, err)
	}
}

func (l *ledger) reachActor(r *record) {
	l.arrive(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	r.received = true
}

func (l *ledger) returned(r *record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.accepted = r.cause == nil
}

func (l *ledger) undelivered(message any, cause error) {
	if r := l.recordOf(message); r != nil {
		l.finish(r, cause)
	}
}

func (l *ledger) any(flow int, f func(*record) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.byFlow[flow], f)
}

func (l *ledger) outcomes() []Outcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	outcomes := make([]Outcome, len(l.byFlow))
	for i, records := range l.byFlow {
		f, o := &l.program.Flows[i], &outcomes[i]
		until, dies := l.program.JudgedUntil(f), l.program.Peer(f).Dies()
		for _, r := range records {
			if r.done != 0 || errors.Is(r.cause, errHorizon) || dies && (r.cause == nil || r.failed > until) || l.crossedAnnouncement(r) {
				continue
			}
			if r.accepted && !r.received && !f.Op.Replied() && !f.Op.Puts() && f.Op != program.Stream {
				o.Stranded++
			}
			if o.Lost++; o.Cause == "" && r.cause != nil {
				o.Cause = r.cause.Error()
			}
		}
		if !f.Flood && !dies {
			o.Lost += f.Rounds*f.Burst - len(records)
		}
		o.Arrived = progress(f, records, until, func(r *record) time.Duration { return r.arrived })
		o.Done = progress(f, records, until, func(r *record) time.Duration { return r.done })
	}
	return outcomes
}

// crossedAnnouncement reports whether a call was on its way when its server began to shut down, and has failed as not run.
func (l *ledger) crossedAnnouncement(r *record) bool {
	n := l.program.Restarting(&l.program.Flows[r.flow])
	return n != nil && errors.Is(r.cause, actor.ErrDeadLetter) && (r.began-n.At).Abs() <= n.Delay+time.Microsecond
}

// progress measures up to the time until. A round that is open by then has taken at least so long.
func progress(f *program.Flow, records []*record, until time.Duration, reached func(*record) time.Duration) (p Progress) {
	records = slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return r.began > until })
	if len(records) == 0 {
		return p
	}
	rounds, loaded := make([]time.Duration, records[len(records)-1].round+1), 1
	for _, r := range records {
		if r.began < program.Horizon {
			loaded = r.round + 1
		}
		at := reached(r)
		if at != 0 && at <= min(until, program.Horizon) {
			p.Bytes += f.Size
		}
		if at == 0 && until < lastMeasured {
			at = until
		}
		rounds[r.round] = max(rounds[r.round], min(at, until, lastMeasured)-r.began)
	}
	slices.Sort(rounds[:loaded])
	p.Worst, p.Median = slices.Max(rounds), rounds[loaded/2]
	return p
}

// note is a message of a type that has a serializer.
type note struct{ payload []byte }

// Serializer is an actors.Serializer. A node decodes a message when it arrives, however long it then waits for its actor.
type Serializer struct{ ledger *ledger }

func (Serializer) Name() string { return "notes" }

// TypeName accepts notes.
func (Serializer) TypeName(message any) string {
	if _, ok := message.(*note); ok {
		return "note"
	}
	return ""
}

// Encode returns the note's bytes.
func (Serializer) Encode(message any) ([]byte, error) { return message.(*note).payload, nil }

// Decode returns a note.
func (s Serializer) Decode(_ string, payload []byte) (any, error) {
	n := &note{payload}
	s.ledger.arrive(s.ledger.recordOf(n))
	return n, nil
}
