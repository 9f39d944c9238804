package remoting

import (
	"errors"
	"reflect"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
)

// Protoactor's remote logs Starting when its gRPC server exists and does not serve yet. Later versions log Stopped if it has been
// stopped by then.
const (
	Starting = "Starting Proto.Actor server"
	Stopped  = "gRPC server stopped"
)

var serverField, errServer = findServer()

// findServer returns the index of the private field that holds the gRPC server.
func findServer() (int, error) {
	field, ok := reflect.TypeFor[remote.Remote]().FieldByName("s")
	if !ok || len(field.Index) != 1 || field.Type.Kind() != reflect.Pointer {
		return 0, errors.New("*remote.Remote has no field s of the expected type")
	}
	return field.Index[0], nil
}

// StopServer stops the gRPC server of the system's remote, and reports whether it found it. Called while Starting is being logged, it
// makes the server close its socket instead of accepting on it.
func StopServer(system *actor.ActorSystem) bool {
	field := reflect.ValueOf(remote.GetRemote(system)).Elem().Field(serverField)
	if field.IsNil() {
		return false
	}
	server, ok := reflect.TypeAssert[interface{ Stop() }](reflect.NewAt(field.Type().Elem(), field.UnsafePointer()))
	if ok {
		server.Stop()
	}
	return ok
}
