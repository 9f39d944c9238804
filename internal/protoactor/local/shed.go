package local

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/peerclock"
)

// shed refuses a request that has waited for longer than the actor's WaitLimit, and reports whether it has.
func (l *Life) shed(request Request, message any) bool {
	switch actor.UnwrapEnvelopeMessage(message).(type) {
	case actor.SystemMessage, actor.AutoReceiveMessage:
		return false
	case actor.MessageBatch: // it follows its contents, which have run
		return false
	}
	if !request.Overdue(peerclock.Now(), l.WaitLimit) {
		return false
	}
	Incidents.Shed(l.System, l.Self.Id) // first, so that the count is never behind what callers have seen
	request.Shed()
	return true
}

// WaitLimit returns that of an actor which is about to get a request, or 0. It may be called in any goroutine.
func WaitLimit(process actor.Process) time.Duration {
	if l := follow(process); l != nil {
		return l.WaitLimit
	}
	return 0
}
