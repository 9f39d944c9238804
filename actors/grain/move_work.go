package grain

import (
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// work is what a grain's handlers have shown of the work that its messages bring. A grain keeps it from its start, so that a move knows
// which calls to hold.
type work struct {
	unanswered atomic.Int32 // the calls that their handlers have left open
	// followUp is set if the running handler has sent a message to the grain or its child, or has continued a job.
	followUp atomic.Bool

	// Owner of the rest: the actor's goroutine.
	slow     map[method]bool // the calls that have left the grain busy
	indirect bool            // a one-way message has left the grain busy
	// Whether the last call and the last continuation had a follow-up. If neither had, the grain's work does not come from its calls.
	afterCall, afterTurn bool
}

// method is the type of a call. The calls of generated clients all have one type, and an index.
type method struct {
	message reflect.Type
	index   int32
}

func methodOf(call any) method {
	message := actor.UnwrapEnvelopeMessage(call)
	m := method{message: reflect.TypeOf(message)}
	if generated, ok := message.(interface{ GetMethodIndex() int32 }); ok {
		m.index = generated.GetMethodIndex()
	}
	return m
}

func (m *move) busy() bool { return m.life.HasJobs() || m.unanswered.Load() > 0 }

// NoteWork implements local.Mover. It records that a message has left the grain busy.
func (m *move) NoteWork(message any) {
	switch {
	case !isRequest(message):
		m.indirect = true
		m.life.InterceptSends(true)
	case m.slow == nil:
		m.slow = map[method]bool{methodOf(message): true}
	default:
		m.slow[methodOf(message)] = true
	}
}

// NoteFollowUp implements local.Mover.
func (m *move) NoteFollowUp(to *actor.PID) {
	if rest, ok := strings.CutPrefix(to.GetId(), m.life.Self.Id); ok && (rest == "" || rest[0] == '/') {
		m.followUp.Store(true)
	}
}

// HasFollowUp implements local.Mover.
func (m *move) HasFollowUp() bool { return m.followUp.Load() }

// BeforeHandler implements local.Mover.
func (m *move) BeforeHandler() {
	if m.followUp.Load() {
		m.followUp.Store(false)
	}
}

// AfterContinuation implements local.Mover.
func (m *move) AfterContinuation() { m.afterTurn = m.followUp.Load() }

// AfterHandler implements local.Mover.
func (m *move) AfterHandler(message any, request local.Request, open bool) {
	if !isRequest(message) {
		return
	}
	m.afterCall = m.followUp.Load()
	if open {
		m.noteUnanswered(message, request)
	}
}

// noteUnanswered follows a handler that may have left a call unanswered. request is nil for a future of this node.
func (m *move) noteUnanswered(message any, request local.Request) {
	sender := actor.UnwrapEnvelopeSender(message)
	var future actor.Process
	if request == nil {
		if protoactor.Bound(sender) != nil { // a PID caches its process when it is answered
			return
		}
		var waits bool
		if future, waits = m.life.System.ProcessRegistry.GetLocal(sender.Id); !waits {
			return
		}
	}
	if m.callers.elsewhere(sender) { // the call is answered without the grain
		return
	}
	m.NoteWork(message)
	answered := m.countUnanswered(m.callers.termsOf(message).timeout)
	if request != nil {
		request.AfterEnd(answered)
	} else if !protoactor.AfterFuture(future, answered) {
		answered()
	}
}

// countUnanswered counts a call until answered is called, or the timeout has passed.
func (m *move) countUnanswered(timeout time.Duration) (answered func()) {
	settle := func() {
		if m.unanswered.Add(-1) == 0 {
			m.Wake()
		}
	}
	m.unanswered.Add(1)
	timer := time.AfterFunc(timeout, settle)
	return func() {
		if timer.Stop() {
			settle()
		}
	}
}
