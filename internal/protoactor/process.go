package protoactor

import (
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/reflect/protoregistry"
)

var (
	actorPackage  = reflect.TypeFor[actor.PID]().PkgPath()
	routerPackage = strings.TrimSuffix(actorPackage, "actor") + "router" // not imported: it would add a dependency for every user
)

func isType(p actor.Process, pkg, name string) bool {
	t := reflect.TypeOf(p)
	return t.Kind() == reflect.Pointer && t.Elem().Name() == name && t.Elem().PkgPath() == pkg
}

// IsRouter reports whether the process is a pool or a group of package router.
func IsRouter(p actor.Process) bool { return isType(p, routerPackage, "process") }

// Routees asks a router for its routees, and reports whether it answered.
func Routees(ask func(request any) (any, error)) ([]*actor.PID, bool) {
	request, err := protoregistry.GlobalTypes.FindMessageByName("router.GetRoutees")
	if err != nil {
		return nil, false
	}
	answer, _ := ask(request.New().Interface())
	if list, ok := answer.(interface{ GetPIDs() []*actor.PID }); ok {
		return list.GetPIDs(), true
	}
	return nil, false
}

// RunsActor reports whether a function, named as in a stack trace, is one through which protoactor calls an actor.
func RunsActor(function string) bool {
	return strings.HasPrefix(function, actorPackage+".(*actorContext).Invoke")
}

type futureLayout struct {
	is    reflect.Type
	cond  field[*sync.Cond]
	pipes field[[]*actor.PID]
}

// future is learned from the first one seen, since making a future takes an actor system.
var future atomic.Pointer[futureLayout]

// IsPlainFuture reports whether the process is a future that is not piped to other PIDs, so that completing it cannot block.
func IsPlainFuture(p actor.Process) bool {
	l := future.Load()
	if l == nil {
		if !isType(p, actorPackage, "futureProcess") {
			return false
		}
		l = &futureLayout{is: reflect.TypeOf(p)}
		var err error
		embedded := reflect.PointerTo(l.is.Elem().Field(0).Type)
		l.cond.find(embedded, "cond", &err)
		if l.pipes.find(embedded, "pipes", &err); err != nil {
			return false
		}
		future.Store(l)
	}
	return reflect.TypeOf(p) == l.is && !l.piped(reflect.ValueOf(p).UnsafePointer())
}

func (l *futureLayout) piped(f unsafe.Pointer) bool {
	lock := (*l.cond.of(f)).L
	lock.Lock()
	defer lock.Unlock()
	return len(*l.pipes.of(f)) > 0
}
