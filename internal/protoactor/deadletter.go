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

// FilterDeadLetterLog passes each dead letter through filter before protoactor logs it and answers its sender. Other subscribers get the
// original event, which filter must not change.
func FilterDeadLetterLog(system *actor.ActorSystem, filter func(*actor.DeadLetterEvent) *actor.DeadLetterEvent) {
	precede(system.EventStream, func(event any) any {
		if dead, ok := event.(*actor.DeadLetterEvent); ok {
			return filter(dead)
		}
		return event
	})
}

// precede passes each event through f on its way to the system's first subscription, in which protoactor logs and answers dead letters.
// That one keeps its place, because nobody has the handle to remove it.
func precede(events *eventstream.EventStream, f func(event any) any) {
	events.Lock()
	defer events.Unlock()
	subscriptions := *stream.subscriptions.of(unsafe.Pointer(events))
	logAndAnswer := *stream.handler.of(unsafe.Pointer(subscriptions[0]))
	// A Publish in progress reads the handler without the lock, so the whole subscription is replaced.
	// The first subscription of a new stream has the same id.
	subscriptions[0] = eventstream.NewEventStream().Subscribe(func(event any) { logAndAnswer(f(event)) })
}

// Wrapper returns the result of f for an event.
type Wrapper func(f eventstream.Predicate, event any) bool

// WrapSubscribers makes the later subscriptions and their predicates run inside wrap. Each Publish first wraps those that are new.
func WrapSubscribers(system *actor.ActorSystem, wrap Wrapper) {
	events := system.EventStream
	later := func() []*eventstream.Subscription { return (*stream.subscriptions.of(unsafe.Pointer(events)))[1:] }
	precede(events, func(event any) any {
		events.RLock()
		due := slices.ContainsFunc(later(), isBare)
		events.RUnlock()
		if due {
			events.Lock()
			defer events.Unlock()
			for _, s := range later() {
				wrapSubscription(s, wrap)
			}
		}
		return event
	})
}

// wrapped is a subscription's own handler, and its own predicate.
type wrapped struct {
	wrap               Wrapper
	handler, predicate eventstream.Predicate
}

func (w *wrapped) handle(event any)     { w.wrap(w.handler, event) }
func (w *wrapped) wants(event any) bool { return w.wrap(w.predicate, event) }

var wrappedCode = reflect.ValueOf(new(wrapped).handle).Pointer()

func isBare(s *eventstream.Subscription) bool {
	return reflect.ValueOf(*stream.handler.of(unsafe.Pointer(s))).Pointer() != wrappedCode
}

func wrapSubscription(s *eventstream.Subscription, wrap Wrapper) {
	if !isBare(s) {
		return
	}
	handler, predicate := stream.handler.of(unsafe.Pointer(s)), stream.predicate.of(unsafe.Pointer(s))
	own := *handler
	w := &wrapped{wrap: wrap, predicate: *predicate, handler: func(event any) bool {
		own(event)
		return true
	}}
	publish(wordOf(handler), *wordOf(new(w.handle)))
	if w.predicate != nil {
		publish(wordOf(predicate), *wordOf(new(w.wants)))
	}
}
