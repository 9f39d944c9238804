package codec

import (
	"reflect"

	"google.golang.org/protobuf/proto"
)

var messageType = reflect.TypeFor[proto.Message]()

// wrapper describes a type that implements proto.Message.
type wrapper struct {
	// wraps means that it does so only by embedding another, which is all that protobuf would encode.
	wraps bool
	lost  string // a field with data beside that one, or ""
}

var wrappers = perType[wrapper]{compute: func(t reflect.Type) (w wrapper) {
	seen := make(map[reflect.Type]bool)
	for t = pointee(t); w.lost == "" && !seen[t] && !declares(t, messageType); {
		inner, _ := embeddedWith(t, messageType)
		if names := siblings(t, inner); len(names) > 0 {
			w.lost = names[0]
		}
		w.wraps, seen[t], t = true, true, pointee(inner.Type)
	}
	return w
}}

// isProtobuf reports whether protobuf encodes all of a message.
func isProtobuf(message any) bool {
	_, ok := message.(proto.Message)
	return ok && wrappers.of(reflect.TypeOf(message)).lost == ""
}

// isGenerated reports whether a struct is a protobuf message, and does not merely embed one.
func isGenerated(t reflect.Type) bool { return generatedTypes.of(t) }

var generatedTypes = perType[bool]{compute: func(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(messageType) && declares(t, messageType)
}}
