package world

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// ledger records every message. It allocates all its memory at the start, so that the heap grows only by what the nodes allocate.
type ledger struct {
	start time.Time
	trace bool
	// payloads holds the numbers 0, 1, 2 … in four bytes each. A message is the slice that starts at its id.
	payloads []byte

	mu       sync.Mutex
	last     time.Duration
	messages []history.Message // never reallocated
}

func newLedger(p *program.Program, trace bool) *ledger {
	const followers = 2 // a reply, and a nested call or a Terminated
	messages, largest := 0, 0
	for _, f := range p.Flows {
		t := p.Targets[f.To]
		each := 1 + len(f.Also) + f.Hops*max(t.Parts, 1) + f.Results + followers
		if f.Announce != program.Unannounced {
			each = uploadAttempts * messagesPerUpload
		}
		messages += f.Rounds * f.Burst * each
		largest = max(largest, f.Size, f.Reply, f.Manifest, t.PartSize)
	}
	l := &ledger{start: time.Now(), trace: trace, payloads: make([]byte, 4*messages+largest)}
	l.messages = make([]history.Message, 0, messages)
	for id := range messages {
		binary.BigEndian.PutUint32(l.payloads[4*id:], uint32(id))
	}
	return l
}

func (l *ledger) now() time.Duration { return time.Since(l.start) }

// tick returns the time of a new event, which is later than any before. Called with the lock held.
func (l *ledger) tick() time.Duration {
	l.last = max(l.now(), l.last+1)
	return l.last
}

func (l *ledger) tracef(format string, args ...any) {
	if l.trace {
		fmt.Fprintf(os.Stderr, "%9.4f %s\n", l.now().Seconds(), fmt.Sprintf(format, args...))
	}
}

// offer records a message whose send begins.
func (l *ledger) offer(m history.Message) *history.Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	m.ID = len(l.messages)
	m.Offered = l.tick()
	if m.Op.Calls() {
		m.Call = m.ID
	}
	l.messages = l.messages[:m.ID+1]
	l.messages[m.ID] = m
	l.tracef("%v", &l.messages[m.ID])
	return &l.messages[m.ID]
}

// stamp sets a time in the history, unless it is set.
func (l *ledger) stamp(at *time.Duration) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if *at != 0 {
		return false
	}
	*at = l.tick()
	return true
}

// happened reports whether a time in the history is set.
func (l *ledger) happened(at *time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return *at != 0
}

// mark is stamp for one of a message's times.
func (l *ledger) mark(m *history.Message, at *time.Duration, event string) {
	if l.stamp(at) && l.trace {
		l.tracef("message %d of flow %d %s", m.ID, m.Flow, event)
	}
}

func (l *ledger) returned(m *history.Message) { l.mark(m, &m.Returned, "returned") }
func (l *ledger) arrived(m *history.Message)  { l.mark(m, &m.Arrived, "arrived") }
func (l *ledger) done(m *history.Message)     { l.mark(m, &m.Done, "done") }

// received records that an actor, a caller or a stream's reader has got a message. It compares both ends of the payload, if there is one.
func (l *ledger) received(m *history.Message, payload []byte) {
	l.arrived(m)
	l.stamp(&m.Started)
	l.mu.Lock()
	defer l.mu.Unlock()
	m.Receptions++
	want, n := l.payload(m), min(m.Size, 256)
	if payload != nil && (len(payload) != m.Size || !bytes.Equal(payload[:n], want[:n]) || !bytes.HasSuffix(payload, want[m.Size-n:])) {
		m.Damaged = true
	}
}

// failed records the first failure of a message.
func (l *ledger) failed(m *history.Message, cause error, unknown bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.Failed == 0 {
		m.Failed, m.Cause, m.Unknown = l.tick(), cause.Error(), unknown
		m.Expired = errors.Is(cause, context.DeadlineExceeded)
		l.tracef("message %d of flow %d failed: %v", m.ID, m.Flow, cause)
	}
}

func (l *ledger) payload(m *history.Message) []byte { return l.payloads[4*m.ID:][:m.Size:m.Size] }

func payloadOf(message any) []byte {
	if n, ok := message.(*note); ok {
		return n.payload
	}
	payload, _ := message.([]byte)
	return payload
}

// recordOf returns the record of a message, or nil for anything else.
func (l *ledger) recordOf(message any) *history.Message {
	payload := payloadOf(message)
	if len(payload) < 4 {
		return nil
	}
	return l.record(int(binary.BigEndian.Uint32(payload)))
}

func (l *ledger) record(id int) *history.Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &l.messages[id]
}

// unread returns those of the messages that have not arrived.
func (l *ledger) unread(list []*history.Message) []*history.Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(list), func(m *history.Message) bool { return m.Arrived != 0 })
}

// quiet reports whether each message has been processed or has failed, unless it is moot.
func (l *ledger) quiet(moot func(*history.Message) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.messages) - 1; i >= 0; i-- {
		m := &l.messages[i]
		ended := m.Done != 0 || m.Failed != 0 && m.Started == 0
		if !ended && !moot(m) && (m.Op != program.Reply || l.messages[m.Call].Failed == 0) {
			return false
		}
	}
	return true
}
