package codec

import (
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/wire"
)

// earlyFields is how many fields Slow looks at, so that it takes no time itself.
const earlyFields = 32

var batchType = reflect.TypeFor[actor.MessageBatch]()

// Slow reports whether a delivery is worth decoding outside its rail's reader. Bytes are not, nor is protobuf in which an early field of
// bytes is most of the message. A type that may be a batch is not either, since its mailbox has to unpack that.
func (c *Codec) Slow(d *session.Delivery) bool {
	if len(d.Payload) <= wire.MaxInline {
		return false
	}
	if serializer, typeName, other := strings.Cut(d.Type.S, nameEnd); other {
		return serializer == SerializerJSON && !isBatch(c.json.types[typeName]) || c.Custom(d)
	}
	t, known := c.types.Get(d.Type.S)
	if !known {
		t, _ = c.lookUp(d.Type.S) // decoding fails at once
	}
	if t == nil || t.transport || isBatch(reflect.TypeOf(t.Zero().Interface())) {
		return false
	}
	field, _, _ := mostlyBytes(d.Payload, t.Descriptor().Fields(), earlyFields)
	return field == nil
}

func isBatch(t reflect.Type) bool { return t != nil && t.Implements(batchType) }

// Custom reports whether a delivery names a serializer of the application. Only the library's own names can contain a dot.
func (*Codec) Custom(d *session.Delivery) bool {
	serializer, _, other := strings.Cut(d.Type.S, nameEnd)
	return other && serializer != SerializerRaw && serializer != SerializerJSON && !strings.Contains(serializer, ".")
}
