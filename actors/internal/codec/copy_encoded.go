package codec

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/proto"

	"railyard/internal/protoactor/callback"
)

// A pointer that is unexported, or leads to a struct without exported fields, may be a handle such as a file or data such as a
// bytes.Buffer. Only the encoding of its value knows. So that value makes a round trip, and then gets back what the encoding has left out.

// copyData is Copy for a message that refers to memory which may change.
func (c *Codec) copyData(message any) (any, error) {
	s, err := c.Choose(message, nil, false)
	switch message.(type) {
	case proto.Message, remote.RootSerializable:
	default:
		if s == nil {
			return message, err
		}
	}
	var first copier
	if s == Serializer(c.json) {
		first.json = c
	}
	copied := first.copyOf(reflect.ValueOf(message), true)
	if !first.unsure || s == nil || first.json != nil {
		return copied.Interface(), cmp.Or(err, first.err)
	}
	name, payload, err := c.Encode(s, message)
	if err != nil {
		return nil, err
	}
	decoded, err := c.decodeOther(s.Name(), strings.TrimPrefix(name, s.Name()+nameEnd), bytes.Clone(payload))
	if err != nil || pointee(reflect.TypeOf(decoded)) != pointee(copied.Type()) {
		return decoded, err
	}
	complete(reflect.Indirect(copied), reflect.Indirect(reflect.ValueOf(decoded)))
	return copied.Interface(), nil
}

// detachEncoded is detach for a value with its own methods for JSON.
func (c *copier) detachEncoded(v reflect.Value) {
	codec := c.json
	c.json, c.unsure = nil, false
	c.detach(v, true)
	if c.json = codec; !c.unsure {
		return
	}
	var decoded reflect.Value
	var err error
	bug := callback.Run(c.json.system, "Serializer.Encode", func() { decoded, err = roundTrip(v) })
	if err = cmp.Or(bug, err); err != nil {
		c.err = cmp.Or(c.err, fmt.Errorf("copying a value of type %v by its JSON: %w", v.Type(), err))
		return
	}
	complete(v, decoded)
}

// complete replaces a settable copy by the result of its round trip, but keeps the parts which that lacks.
func complete(copied, decoded reflect.Value) {
	if !decoded.IsValid() { // from a nil pointer
		return
	}
	result := new(copier).copyOf(decoded, false) // the decoder may have looked up values that others use
	restorer{}.restore(result, copied, true)
	copied.Set(result)
}

// isShared reports whether a local receiver always shares what a pointer or interface refers to.
func isShared(v reflect.Value) bool { return sharedTypes.of(v.Type()) }

var sharedTypes = perType[bool]{compute: func(t reflect.Type) bool {
	return t == pidType || t.Implements(errorType) || t.Kind() == reflect.Pointer && !isGenerated(t.Elem()) && layouts.of(t.Elem()).locked
}}

// restorable has all the fields of a struct, since reflection is slow to list them.
var restorable = perType[[]field]{compute: func(t reflect.Type) (fields []field) {
	for f := range t.Fields() {
		fields = append(fields, field{index: f.Index[0], public: f.IsExported() || f.Anonymous, excluded: f.Tag.Get("json") == "-"})
	}
	return fields
}}

// restorer has the pointers that it has followed.
type restorer map[reference]bool

// restore sets the parts of a decoded value that its encoding has left out. Unexported data stays as it was decoded, since it belongs
// with the pointers beside it. Both values are addressable.
func (r restorer) restore(v, from reflect.Value, public bool) {
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, f := range restorable.of(v.Type()) {
			switch {
			case f.excluded && v.Field(f.index).IsZero():
				fieldOf(v, f.index).Set(fieldOf(from, f.index))
			case !from.Field(f.index).IsZero():
				r.restore(fieldOf(v, f.index), fieldOf(from, f.index), public && f.public)
			}
		}
	case from.IsZero():
	case v.IsZero():
		if public || kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Func || kind == reflect.Chan {
			v.Set(from)
		}
	case (kind == reflect.Pointer || kind == reflect.Interface) && isShared(from):
		v.Set(from)
	case public:
		r.restoreWithin(v, from)
	}
}

// restoreWithin is restore for what a public value contains or refers to. It changes only memory that a copier has allocated.
func (r restorer) restoreWithin(v, from reflect.Value) {
	inner := func(v, from reflect.Value) reflect.Value {
		result := addressable(v)
		r.restore(result, addressable(from), true)
		return result
	}
	switch kind := v.Kind(); {
	case kind == reflect.Interface && v.Elem().Type() == from.Elem().Type():
		v.Set(inner(v.Elem(), from.Elem()))
	case kind == reflect.Pointer && !layouts.of(v.Type().Elem()).opaque && !isGenerated(v.Type().Elem()) && r.isNew(v):
		r.restore(v.Elem(), from.Elem(), true)
	case kind == reflect.Map && r.isNew(v):
		for key, entry := range v.Seq2() {
			if other := from.MapIndex(key); other.IsValid() {
				v.SetMapIndex(key, inner(entry, other))
			}
		}
	case kind != reflect.Array && kind != reflect.Slice, v.Type().Elem().Kind() <= reflect.Complex128: // numbers are data
	case v.Len() == from.Len() && (kind == reflect.Array || r.isNew(v)):
		for i := range v.Len() {
			r.restore(v.Index(i), from.Index(i), true)
		}
	}
}

func (r restorer) isNew(v reflect.Value) bool {
	seen := r[referenceOf(v)]
	r[referenceOf(v)] = true
	return !seen
}
