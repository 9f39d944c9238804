package grain

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// Nobody sends a one-way message again, so a moving grain stops with some in its mailbox only if its member must go, or if its backlog does
// not shrink. Whenever it would stop otherwise, it first makes a pass: it handles all that is in its mailbox, however long that takes.
//
// A loop always leaves one message, its next step, and the next activation begins it anew. So a lone local message is no backlog.
//
// Invariant: each pass begins with fewer messages than the one before, so a move ends.

// backlog describes a grain's latest pass.
type backlog struct {
	size  int       // 0 before the first
	idle  bool      // the grain was idle before it
	began time.Time // zero unless it is running
}

func (b *backlog) running() bool { return !b.began.IsZero() }

// isOneWay reports whether a message is the application's, and has no caller who would learn of its loss. A batch follows its contents.
func isOneWay(message any) bool {
	switch actor.UnwrapEnvelopeMessage(message).(type) {
	case local.WakeUp, *local.Handout, actor.MessageBatch:
		return false
	}
	return !isRequest(message)
}

func (m *move) inMailbox() int { return protoactor.MailboxOf(m.life.Process()).Box.UserMessageCount() }

// mustGo reports whether the grain stops even if it has a backlog. If its mailbox has dropped a message, that may have been the end
// of a pass, so its limit is final.
func (m *move) mustGo() bool {
	return m.is(moveCut) || !m.is(moveServing) && m.overdue() && protoactor.MailboxOf(m.life.Process()).HasDropped()
}

// backlogSize returns how many one-way messages wait. In a mailbox that cannot be searched, it counts all messages.
func (m *move) backlogSize() (size int) {
	count := func(message any) bool {
		if isOneWay(message) {
			size++
		}
		return false
	}
	for _, message := range m.stay.ready {
		count(message)
	}
	if protoactor.MailboxOf(m.life.Process()).MayHold(count) {
		size += m.inMailbox()
	}
	return size
}

// beginBacklog begins a pass if one is due, and reports whether it has. A lone message gets one unless it may begin an Await.
func (m *move) beginBacklog(busy bool) bool {
	s, size := m.stay, m.backlogSize()
	if s.closed || size <= 0 || size == 1 && m.indirect || s.backlog.size > 0 && size >= s.backlog.size {
		return false
	}
	s.backlog = backlog{size, !busy, time.Now()}
	for range len(s.ready) - 1 { // the grain gets one message now, and one for each that it takes from its mailbox
		m.life.Wake(local.WakeUp{})
	}
	m.life.Wake(local.WakeUp{Mark: markBacklog})
	return true
}

// finishBacklog ends a pass. A grain that was idle is now busy only with the Awaits of that pass, which get the full time.
func (m *move) finishBacklog() {
	b := &m.stay.backlog
	if b.idle && m.busy() {
		m.allow(awaitLimit)
	} else {
		m.allow(time.Since(b.began))
	}
	b.began = time.Time{}
}

// allow leaves the Awaits that a backlog has begun at least that much time, up to awaitLimit. Its callers pass the time that the backlog
// has taken, so that a short one does not prolong a move.
func (m *move) allow(d time.Duration) {
	least := time.Now().Add(min(d, awaitLimit))
	m.changeLimit(func(limit time.Time) time.Time { return slices.MaxFunc([]time.Time{limit, least}, time.Time.Compare) })
}

// countLocal counts a local message that was cut off as lost. Unless the member must go, the first counts only once there is a second.
func (m *move) countLocal() {
	m.locals++
	switch {
	case m.is(moveCut), m.locals > 2:
		m.life.CountLost()
	case m.locals == 2:
		m.life.CountLost()
		m.life.CountLost()
	}
}
