package protoactor

import (
	"reflect"
	"strings"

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

// RouterActor returns the actor in whose name the router with that id sends to its routees.
func RouterActor(system *actor.ActorSystem, id string) actor.Process {
	p, _ := system.ProcessRegistry.GetLocal(id + "/router")
	return p
}

// ManagesRouter reports whether a router passes the message to its own actor, and not to routees.
func ManagesRouter(message any) bool {
	_, manages := message.(interface{ ManagementMessage() })
	return manages
}
