package protoactor

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
)

// IsRouter reports whether the process is a pool or a group of package router.
func IsRouter(p actor.Process) bool { return reflect.TypeOf(p) == probed().router.process }

// Routees asks a router for its routees, and reports whether it answered.
func Routees(ask func(request any) (any, error)) ([]*actor.PID, bool) {
	answer, _ := ask(&router.GetRoutees{})
	list, ok := answer.(*router.Routees)
	return list.GetPIDs(), ok
}

// RouterActor returns the actor that manages the routees of the router with that id.
func RouterActor(system *actor.ActorSystem, id string) actor.Process {
	p, _ := system.ProcessRegistry.GetLocal(id + "/router")
	return p
}

// ManagesRouter reports whether a router passes the message to its own actor, and not to routees.
func ManagesRouter(message any) bool {
	_, manages := message.(router.ManagementMessage)
	return manages
}

// routerField is a private field of package router. Each type that has it is examined once.
type routerField struct {
	kind    reflect.Kind
	names   []string // alternatives
	offsets sync.Map // uintptr by reflect.Type
}

var (
	routerActor    = routerField{kind: reflect.Pointer, names: []string{"router"}}
	routerStopping = routerField{kind: reflect.Int32, names: []string{"stopping"}}
	routerState    = routerField{kind: reflect.Interface, names: []string{"state"}}
	routerRoutees  = routerField{kind: reflect.Pointer, names: []string{"routees", "hmc"}}
	routerSender   = routerField{kind: reflect.Interface, names: []string{"sender"}}
	routerStarted  = routerField{kind: reflect.Pointer, names: []string{"wg"}}
)

// in returns the address of the field in the struct that v points to, or nil if that has none.
func (f *routerField) in(v any) unsafe.Pointer {
	t := reflect.TypeOf(v)
	offset, known := f.offsets.Load(t)
	if !known {
		found, ok := t.Elem().FieldByNameFunc(func(name string) bool { return slices.Contains(f.names, name) })
		if !ok || found.Type.Kind() != f.kind {
			return nil
		}
		offset, _ = f.offsets.LoadOrStore(t, found.Offset)
	}
	return unsafe.Add(reflect.ValueOf(v).UnsafePointer(), offset.(uintptr))
}

// RouterStopping reports whether a router has been told to stop. A pool then loses its routees, and panics when it has none.
func RouterStopping(p actor.Process) bool {
	flag := (*int32)(routerStopping.in(p))
	return flag != nil && atomic.LoadInt32(flag) != 0
}

// senderOf returns the field that holds the context through which a router sends. A router is registered before it has that and its
// routees, and panics if it gets a message while it is starting.
func senderOf(p actor.Process) (sender *actor.SenderContext, starting bool) {
	own, state := routerActor.in(p), routerState.in(p)
	if own == nil || state == nil {
		return nil, false
	}
	s := observeValue((*interface{ RouteMessage(any) })(state))
	if s == nil || observe((*unsafe.Pointer)(own)) == nil {
		return nil, true
	}
	routees := routerRoutees.in(s)
	return (*actor.SenderContext)(routerSender.in(s)), routees != nil && observe((*unsafe.Pointer)(routees)) == nil
}

// Routing is what an intercepted router calls in place of each send to a routee. Its argument is a context that sends plainly.
type Routing struct{ props *actor.Props }

// NewRouting returns the Routing that calls send.
func NewRouting(send actor.SenderFunc) Routing {
	return Routing{actor.PropsFromFunc(nil, actor.WithSenderMiddleware(func(actor.SenderFunc) actor.SenderFunc { return send }))}
}

// routerContext is the context of an intercepted router's actor.
type routerContext struct {
	actor.Context
	started atomic.Bool // orders the router's start before each request
}

// Intercept has a router that has started send through r from now on, and reports whether that is possible.
//
// A router sends in its callers' goroutines, so middleware in its actor's context would race with that actor. It gets a context of its own
// instead, which has nothing but the middleware and never changes.
func (r Routing) Intercept(system *actor.ActorSystem, id string, p actor.Process) bool {
	sender, _ := senderOf(p)
	l := &probed().context
	if sender == nil {
		return false
	}
	c := observeValue(sender)
	if reflect.TypeOf(c) != l.is {
		return false
	}
	old := wordsOf(&c).data
	if observe(wordOf(l.props.of(old))) == unsafe.Pointer(r.props) {
		return observeValue(l.decorated.of(observe(l.extras.of(old)))).(*routerContext).started.Load()
	}
	if !MailboxOf(RouterActor(system, id)).Idle() { // its Started handler has set the routees, and may have yet to say so
		if started := (**sync.WaitGroup)(routerStarted.in(c.Actor())); started != nil {
			(*started).Wait()
		}
	}
	own := new(routerContext)
	publishValue(&own.Context, c.(actor.Context))
	own.started.Store(true)
	made, extras := reflect.New(l.is.Elem()).UnsafePointer(), reflect.New(l.extrasType.Elem()).UnsafePointer()
	publishValue(l.decorated.of(extras), actor.Context(own))
	publish(l.extras.of(made), extras)
	publish(wordOf(l.props.of(made)), unsafe.Pointer(r.props))
	publish(&wordsOf(sender).data, made)
	return true
}
