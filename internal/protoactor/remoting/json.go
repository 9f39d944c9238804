package remoting

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/remote"
)

// jsonLayout describes remote.JsonMessage or remote.JSONMessage, whichever this build has.
type jsonLayout struct {
	pointer    reflect.Type
	name, text int // field indices
}

var jsonMessage, errJSON = findJSON()

// findJSON learns the type from protoactor's JSON serializer, which returns it for a type name that it does not know.
func findJSON() (jsonLayout, error) {
	const serializerID = 1
	sample, err := remote.Deserialize([]byte("{}"), "no such type", serializerID)
	if err != nil {
		return jsonLayout{}, fmt.Errorf("the remote's JSON serializer: %w", err)
	}
	if t := reflect.TypeOf(sample); t != nil && t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct {
		name, _ := t.Elem().FieldByName("TypeName")
		text, _ := t.Elem().FieldByNameFunc(func(s string) bool { return strings.EqualFold(s, "json") })
		if want := reflect.TypeFor[string](); name.Type == want && text.Type == want {
			return jsonLayout{pointer: t, name: name.Index[0], text: text.Index[0]}, nil
		}
	}
	return jsonLayout{}, fmt.Errorf("the remote's JSON message %T has an unknown layout", sample)
}

// AsJSON returns the fields of protoactor's generic JSON message, and reports whether message is one.
func AsJSON(message any) (typeName, text string, ok bool) {
	if reflect.TypeOf(message) != jsonMessage.pointer || reflect.ValueOf(message).IsNil() {
		return "", "", false
	}
	m := reflect.ValueOf(message).Elem()
	return m.Field(jsonMessage.name).String(), m.Field(jsonMessage.text).String(), true
}
