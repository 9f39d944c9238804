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

// Wrapper decides what becomes of a subscriber's panic. It is not consulted while subscribers return, so it costs an event little.
type Wrapper struct {
	// Covers reports whether a panic about the event is recovered.
	Covers func(event any) bool
	// Report gets the result of recover, which is nil if the subscriber has ended its goroutine.
	Report func(value any)
}

// WrapSubscribers applies wrap to the later subscriptions and their predicates. Each Publish first wraps those that are new.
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
	wrap      Wrapper
	handler   eventstream.Handler
	predicate eventstream.Predicate
}

func (w *wrapped) handle(event any) {
	returned := false
	defer w.contain(event, &returned)
	w.handler(event)
	returned = true
}

func (w *wrapped) wants(event any) (wanted bool) {
	returned := false
	defer w.contain(event, &returned)
	wanted = w.predicate(event)
	returned = true
	return wanted
}

// contain is deferred.
func (w *wrapped) contain(event any, returned *bool) {
	if !*returned && w.wrap.Covers(event) {
		w.wrap.Report(recover())
	}
}

var wrappedCode = codeOf(new(eventstream.Handler(new(wrapped).handle)))

// codeOf returns the first word of a function value, which is the address of its code.
func codeOf(f *eventstream.Handler) uintptr { return *(*uintptr)(*wordOf(f)) }

func isBare(s *eventstream.Subscription) bool {
	return codeOf(stream.handler.of(unsafe.Pointer(s))) != wrappedCode
}

func wrapSubscription(s *eventstream.Subscription, wrap Wrapper) {
	if !isBare(s) {
		return
	}
	handler, predicate := stream.handler.of(unsafe.Pointer(s)), stream.predicate.of(unsafe.Pointer(s))
	w := &wrapped{wrap, *handler, *predicate}
	publish(wordOf(handler), *wordOf(new(w.handle)))
	if w.predicate != nil {
		publish(wordOf(predicate), *wordOf(new(w.wants)))
	}
}
