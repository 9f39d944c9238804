package protoactor

import (
	"reflect"
	"strings"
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

// Prompt reports whether sending to the process neither waits nor runs the application's code.
func Prompt(p actor.Process) bool {
	if a, ok := p.(*actor.ActorProcess); ok {
		return MailboxOf(a).Prompt
	}
	return IsPlainFuture(p)
}

// BoundPID returns a local PID that leads to p for good, whether or not p is in the registry. A copy of it is resolved by its id.
func BoundPID(system *actor.ActorSystem, id string, p actor.Process) *actor.PID {
	pid := system.NewLocalPID(id)
	*(**actor.Process)(unsafe.Add(unsafe.Pointer(pid), inside.process)) = &p
	return pid
}

// Ending reports whether the actor is stopping or restarting. Call it inside Receive. It reports false for a context that middleware has
// replaced.
func Ending(c actor.SpawnerContext) bool {
	v := reflect.Indirect(reflect.ValueOf(c))
	if v.Kind() != reflect.Struct || v.Type().PkgPath() != actorPackage {
		return false
	}
	state := v.FieldByName("state")
	return state.CanInt() && state.Int() != 0
}
