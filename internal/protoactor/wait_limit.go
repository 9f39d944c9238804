package protoactor

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// limited is the dispatcher in the props of a spawned actor that has a wait limit. Protoactor has read that field by then.
type limited struct {
	actor.Dispatcher
	wait time.Duration
}

// WithWaitLimit sets the Tap.WaitLimit of the actors that are spawned from some props. Unlike middleware it costs a message nothing, and
// the hooks know it before a request counts as received. The last such option applies. Unless wait is 0, the actor calls started after
// its first Started.
func WithWaitLimit(wait time.Duration, started func(actor.Context)) actor.PropsOption {
	return actor.WithOnInit(func(c actor.Context) {
		l := &probed().context
		if reflect.TypeOf(c) != l.is || l.methods == nil { // Check reports a protoactor of another layout
			return
		}
		ownProps(c, func(props unsafe.Pointer) {
			*l.dispatcher.of(props) = &limited{*l.dispatcher.of(props), wait}
			if wait == 0 {
				return
			}
			aroundStarted(c, props, func(start func()) {
				defer started(c)
				start()
			})
		})
	})
}

// waitLimitOf returns the limit that WithWaitLimit has left in a dispatcher, or 0.
//
//go:norace
func waitLimitOf(d actor.Dispatcher) time.Duration {
	if l, ok := d.(*limited); ok {
		return l.wait
	}
	return 0
}
