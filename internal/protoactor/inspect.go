package protoactor

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
)

// This file looks at the messages that an actor has, from another goroutine.

// MayHold reports whether a message that matches may be waiting in the mailbox. Only that of actor.Unbounded can rule it out. match runs
// while nothing can be posted.
func (m Mailbox) MayHold(match func(message any) bool) bool {
	if m.unbounded == nil {
		return true
	}
	u := &stock.unbounded
	u.lock.of(m.unbounded).Lock()
	defer u.lock.of(m.unbounded).Unlock()
	content := *u.content.of(m.unbounded)
	slots, head := *u.slots.of(content), *u.head.of(content)
	waits := func(message any) bool { return message != nil && match(message) } // a free slot is nil
	return slices.ContainsFunc(slots[head:], waits) || slices.ContainsFunc(slots[:head], waits)
}

// MayBeHandling reports whether the actor may be in the handler of a message that matches. The message can change meanwhile, so match must
// look only at its type and address.
func (m Mailbox) MayBeHandling(match func(message any) bool) bool {
	invoker := invokerOf(m.Box)
	if invoker == nil {
		return true
	}
	c := observeValue(invoker)
	if !isContext(c) {
		return true
	}
	message := observeValue(probed().context.message.of(wordsOf(&c).data))
	_, enveloped := message.(*actor.MessageEnvelope)
	return message == nil || enveloped || match(message) // it is nil just before the handler, and in middleware
}
