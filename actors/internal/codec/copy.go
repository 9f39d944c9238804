package codec

import (
	"bytes"
	"maps"
	"reflect"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"railyard/internal/base/mem"
)

// Copy returns a message for a local receiver that does not change when its sender reuses the original, as if it had crossed the network.
// It returns a message as it is if no serializer knows its type, since that may be meant to share memory.
//
// The copy shares what is not data: PIDs, errors, values with a lock, fields tagged json:"-", and the handles and unexported pointers that
// the message's encoding leaves out.
func (c *Codec) Copy(message any) (any, error) {
	switch m := message.(type) {
	case nil, error:
		return message, nil
	case *actor.MessageEnvelope:
		inner, err := c.Copy(m.Message)
		return &actor.MessageEnvelope{Header: maps.Clone(m.Header), Message: inner, Sender: m.Sender}, err
	case []byte:
		return bytes.Clone(m), mem.CheckLive(m)
	case proto.Message:
		if clone, ok := cloneProtobuf(m); ok {
			return clone, nil
		}
	}
	if !layouts.of(reflect.TypeOf(message)).mutable {
		return message, nil
	}
	return c.copyData(message)
}

// cloneProtobuf reports false for a type that only embeds a protobuf message.
func cloneProtobuf(m proto.Message) (proto.Message, bool) {
	t := reflect.TypeOf(m)
	if t == pidType {
		return m, true
	}
	if t.Kind() != reflect.Pointer || embedsMessage.of(t.Elem()) {
		return nil, false
	}
	clone := proto.Clone(m)
	if mayHoldPID.of(t) {
		sharePIDs(clone.ProtoReflect(), m.ProtoReflect())
	}
	return clone, true
}

var embedsMessage = perType[bool]{compute: func(t reflect.Type) bool { return t.Kind() != reflect.Struct || hasEmbedded(t) }}

func hasEmbedded(t reflect.Type) bool {
	for f := range t.Fields() {
		if f.Anonymous {
			return true
		}
	}
	return false
}

// sharePIDs puts the original's PIDs into its clone. That of a call's sender is in no registry, so a reply to its clone is a dead letter.
func sharePIDs(clone, original protoreflect.Message) {
	shared := func(cloned, source protoreflect.Value) protoreflect.Value {
		if _, isPID := source.Message().Interface().(*actor.PID); isPID && source.Message().IsValid() {
			return source
		}
		sharePIDs(cloned.Message(), source.Message())
		return cloned
	}
	for f, value := range original.Range {
		switch {
		case f.Message() == nil, f.IsMap() && f.MapValue().Message() == nil:
		case f.IsMap():
			entries := clone.Mutable(f).Map()
			for key, entry := range value.Map().Range {
				entries.Set(key, shared(entries.Get(key), entry))
			}
		case f.IsList():
			list := clone.Mutable(f).List()
			for i := range list.Len() {
				list.Set(i, shared(list.Get(i), value.List().Get(i)))
			}
		default:
			clone.Set(f, shared(clone.Mutable(f), value))
		}
	}
}

// copier copies one message. It copies what several references share only once, so it also ends at a cycle.
type copier struct {
	copies map[reference]reflect.Value
	// unsure is set once it has shared a pointer of which only an encoding can tell whether it leads to data.
	unsure bool
	// json, if not nil, copies the values that have both such a pointer and their own methods for JSON.
	json *Codec
	err  error // the first of json
}

// copyOf returns a deep copy. v must not be from an unexported field. root marks the message itself, which is no handle.
func (c *copier) copyOf(v reflect.Value, root bool) reflect.Value {
	result := addressable(v)
	if root && v.Kind() == reflect.Pointer && !v.IsNil() {
		c.detachPointer(result)
	} else {
		c.detach(result, true)
	}
	return result
}

// detach replaces what a settable value refers to with copies. It follows pointers and interfaces only if the value is public.
func (c *copier) detach(v reflect.Value, public bool) {
	l := layouts.of(v.Type())
	if !l.mutable {
		return
	}
	if c.json != nil && public && codings.of(v.Type()).paired() {
		c.detachEncoded(v)
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, f := range l.fields {
			if !f.excluded {
				c.detach(fieldOf(v, f.index), public && f.public)
			}
		}
	case kind == reflect.Array:
		c.detachElements(v, public)
	case v.IsNil():
	case kind == reflect.Slice:
		c.detachSlice(v, public)
	case kind == reflect.Map:
		c.detachMap(v, public)
	case isShared(v):
	case !public || kind == reflect.Pointer && layouts.of(v.Type().Elem()).opaque:
		c.unsure = true
	case kind == reflect.Interface:
		v.Set(c.copyOf(v.Elem(), false))
	default:
		c.detachPointer(v)
	}
}

func (c *copier) detachElements(v reflect.Value, public bool) {
	for i := range v.Len() {
		c.detach(v.Index(i), public)
	}
}

// reuse sets v to the copy that has been made of it, and reports whether there is one.
func (c *copier) reuse(v reflect.Value) bool {
	earlier, ok := c.copies[referenceOf(v)]
	if ok {
		v.Set(earlier)
	}
	return ok
}

// replace sets v to its copy.
func (c *copier) replace(v, with reflect.Value) {
	if c.copies == nil {
		c.copies = make(map[reference]reflect.Value)
	}
	c.copies[referenceOf(v)] = with
	v.Set(with)
}

func (c *copier) detachPointer(v reflect.Value) {
	if m, ok := reflect.TypeAssert[proto.Message](v); ok {
		if clone, cloned := cloneProtobuf(m); cloned {
			v.Set(reflect.ValueOf(clone))
			return
		}
	}
	if layouts.of(v.Type().Elem()).locked || c.reuse(v) {
		return
	}
	result := reflect.New(v.Type().Elem())
	result.Elem().Set(v.Elem())
	c.replace(v, result)
	c.detach(result.Elem(), true)
}

func (c *copier) detachSlice(v reflect.Value, public bool) {
	if c.reuse(v) {
		return
	}
	result := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	reflect.Copy(result, v)
	if !layouts.of(v.Type().Elem()).mutable {
		v.Set(result)
		return
	}
	c.replace(v, result)
	c.detachElements(result, public)
}

func (c *copier) detachMap(v reflect.Value, public bool) {
	if c.reuse(v) {
		return
	}
	entries := reflect.ValueOf(v.Interface()).MapRange()
	c.replace(v, reflect.MakeMapWithSize(v.Type(), v.Len()))
	for value := reflect.New(v.Type().Elem()).Elem(); entries.Next(); {
		value.SetIterValue(entries)
		c.detach(value, public)
		v.SetMapIndex(entries.Key(), value)
	}
}
