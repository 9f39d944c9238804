package protoactor

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
)

// streamLayout describes the subscriptions of an event stream.
type streamLayout struct {
	subscriptions field[[]*eventstream.Subscription]
	handler       field[eventstream.Handler]
	predicate     field[eventstream.Predicate]
}

var stream = findStream(new(finder))

func findStream(f *finder) (l streamLayout) {
	l.subscriptions.find(reflect.TypeFor[*eventstream.EventStream](), "subscriptions", f)
	l.handler.find(reflect.TypeFor[*eventstream.Subscription](), "handler", f)
	l.predicate.find(reflect.TypeFor[*eventstream.Subscription](), "p", f)
	return l
}

// Subscriptions returns those to which Publish would pass an event now.
func Subscriptions(events *eventstream.EventStream) []*eventstream.Subscription {
	events.RLock()
	defer events.RUnlock()
	return slices.Clone(*stream.subscriptions.of(unsafe.Pointer(events)))
}

// Notify passes an event to one subscription, as Publish does.
func Notify(s *eventstream.Subscription, event any) {
	if wants := *stream.predicate.of(unsafe.Pointer(s)); wants == nil || wants(event) {
		(*stream.handler.of(unsafe.Pointer(s)))(event)
	}
}

// FilterDeadLetterLog passes each dead letter through filter before protoactor logs it and answers its sender. Other subscribers get the
// original event, which filter must not change.
//
// Protoactor does both in the system's first subscription. That one keeps its place, because nobody has the handle to remove it.
func FilterDeadLetterLog(system *actor.ActorSystem, filter func(*actor.DeadLetterEvent) *actor.DeadLetterEvent) {
	events := system.EventStream
	events.Lock()
	defer events.Unlock()
	subscriptions := *stream.subscriptions.of(unsafe.Pointer(events))
	logAndAnswer := *stream.handler.of(unsafe.Pointer(subscriptions[0]))
	// A Publish in progress reads the handler without the lock, so the whole subscription is replaced.
	// The first subscription of a new stream has the same id.
	subscriptions[0] = eventstream.NewEventStream().Subscribe(func(event any) {
		if dead, ok := event.(*actor.DeadLetterEvent); ok {
			event = filter(dead)
		}
		logAndAnswer(event)
	})
}
