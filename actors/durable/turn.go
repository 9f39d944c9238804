package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"railyard/actors"
	"railyard/rma"
)

const (
	maxReminderName = 256
	// maxEffects bounds the messages, events and reminders of a turn, and maxTurn their bytes.
	maxEffects = 1024
	maxTurn    = 4 << 20
)

// Turn is one run of a handler. What it does takes effect together if the handler returns no error, and otherwise not at all. A mistake
// in a call of its methods, such as a message that is too large, fails the turn. Do not use it after the handler has returned.
type Turn[S any] struct {
	// State is a copy for this turn.
	State S
	// Identity is the grain's.
	Identity string

	turn *turn
}

// turn is a Turn without its type.
type turn struct {
	ctx      context.Context
	node     *actors.Node
	kind     *definition
	identity string

	// reminders and letters lack what the batch fills in. A reminder without data is canceled.
	reminders, letters []work
	size               int
	deleted            bool
	mistake            error
}

// content is what a message, a reminder and an event store.
type content struct {
	Type string
	Body rawJSON
}

// Context ends at the caller's deadline, and has its trace. For a message or a reminder it ends after 30 s.
func (t *Turn[S]) Context() context.Context { return t.turn.ctx }

// Node returns the member on which the turn runs.
func (t *Turn[S]) Node() *actors.Node { return t.turn.node }

// Send has another grain, or this one, handle m exactly once: after the commit, and after this grain's earlier messages to it. Its reply is
// discarded.
func (t *Turn[S]) Send[T, R any](to *Kind[T], identity string, m Message[T, R]) {
	name, body, err := to.pack(m)
	t.turn.send(&to.definition, identity, content{name, body}, err)
}

// Remind has this grain handle m exactly once, at due or up to 2 s later. It replaces the reminder with that name, which has at most 256
// bytes. For a period, let the handler set the reminder again.
func (t *Turn[S]) Remind[R any](name string, due time.Time, m Message[S, R]) {
	typeName, body, err := t.turn.kind.pack(m)
	if t.turn.admit(len(body), err, checkText("a reminder's name", name, maxReminderName)) {
		reminder := work{name: name, due: millis(due.Add(time.Millisecond - 1)), data: encodeOwn(content{typeName, body})}
		t.turn.reminders = append(t.turn.reminders, reminder)
	}
}

// Cancel removes a reminder, if it exists.
func (t *Turn[S]) Cancel(name string) {
	if t.turn.admit(0, checkText("a reminder's name", name, maxReminderName)) {
		t.turn.reminders = append(t.turn.reminders, work{name: name})
	}
}

// Delete removes the grain's state and all its reminders when the turn commits. Its messages are still delivered. The next call or message
// finds the zero state. Its receipts and keys stay for [Host.Keep], so that no earlier request runs again. Then nothing is left of it.
func (t *Turn[S]) Delete() { t.turn.deleted = true }

func (t *turn) send(to *definition, identity string, c content, packErr error) {
	grain, err := to.grain(identity)
	if t.admit(len(c.Body), packErr, err) {
		t.letters = append(t.letters, work{grain: grain, data: encodeOwn(c)})
	}
}

// admit counts an effect, and reports whether the turn may still commit.
func (t *turn) admit(size int, mistakes ...error) bool {
	t.size += size
	if t.mistake == nil {
		t.mistake = errors.Join(mistakes...)
	}
	if t.mistake == nil && (len(t.letters)+len(t.reminders) >= maxEffects || t.size > maxTurn) {
		t.mistake = fmt.Errorf("%w: a turn can have %d messages, events and reminders, of %d bytes", rma.ErrTooLarge, maxEffects, maxTurn)
	}
	return t.mistake == nil
}

// millis returns a time as it is stored.
func millis(t time.Time) int64 { return max(t.UnixMilli(), 1) }
