package remoting

import (
	"fmt"
	"reflect"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
	"github.com/asynkron/protoactor-go/remote"
)

var subscriptionField, errSubscription = findSubscription(reflect.TypeFor[remote.Remote]())

// findSubscription returns the path from a remote to its endpoint manager's subscription to the event stream.
func findSubscription(t reflect.Type) ([]int, error) {
	manager, ok := t.FieldByName("edpManager")
	if !ok || len(manager.Index) != 1 || manager.Type.Kind() != reflect.Pointer || manager.Type.Elem().Kind() != reflect.Struct {
		return nil, fmt.Errorf("%v has no field edpManager of the expected type", t)
	}
	subscription, ok := manager.Type.Elem().FieldByName("endpointSub")
	if !ok || len(subscription.Index) != 1 || subscription.Type != reflect.TypeFor[*eventstream.Subscription]() {
		return nil, fmt.Errorf("%v has no field endpointSub of the expected type", manager.Type)
	}
	return []int{manager.Index[0], subscription.Index[0]}, nil
}

// Unsubscribe keeps events from the endpoint manager of the system's remote. That manager has no endpoints beside a node, and panics at
// an event that races its stop. The system must have a remote that is neither starting nor stopping.
func Unsubscribe(system *actor.ActorSystem) {
	field, err := reflect.ValueOf(remote.GetRemote(system)).Elem().FieldByIndexErr(subscriptionField)
	if err == nil { // otherwise the remote has never started, and has no manager
		system.EventStream.Unsubscribe((*eventstream.Subscription)(field.UnsafePointer()))
	}
}
