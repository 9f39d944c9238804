package codec

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// layout is what copying and measuring need to know of a Go type.
type layout struct {
	// refers means that a value may refer to other memory, and mutable that such memory is more than strings.
	refers, mutable bool
	// locked means that a value has a lock, and so is shared among goroutines.
	locked bool
	// opaque marks a struct that shows no field and has no encoding, such as the handle of a file.
	opaque bool
	fields []field // those of a struct that refer to other memory
}

// field is a field of a struct.
type field struct {
	index int
	// public means that the field is part of the message. Any other may point to what the message does not own.
	public bool
	// excluded marks a field that is tagged json:"-".
	excluded bool
	// encoded marks a field that protobuf and JSON read.
	encoded bool
}

var layouts = perType[*layout]{compute: layoutOf}

func layoutOf(t reflect.Type) *layout {
	switch t.Kind() {
	case reflect.String:
		return &layout{refers: true}
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return &layout{refers: true, mutable: true}
	case reflect.Array:
		if t.Len() > 0 {
			return layoutOf(t.Elem())
		}
	case reflect.Struct:
		return structLayout(t)
	default:
	}
	return new(layout)
}

func structLayout(t reflect.Type) *layout {
	generated := isGenerated(t)
	if t == reflect.TypeFor[time.Time]() || t.PkgPath() == "unique" { // what these point to never changes
		return &layout{refers: true}
	}
	l := &layout{locked: isLock(t), opaque: !codings.of(t).hasMethods() && !generated}
	for f := range t.Fields() {
		inner := layoutOf(f.Type)
		public := f.IsExported() || f.Anonymous || f.Tag.Get("protobuf") != "" || f.Tag.Get("protobuf_oneof") != ""
		l.locked, l.opaque = l.locked || inner.locked, l.opaque && !public
		if inner.refers && (public || !generated || f.Type.Kind() == reflect.Slice) { // the rest is protobuf's own state
			l.refers, l.mutable = true, l.mutable || inner.mutable
			excluded := f.Tag.Get("json") == "-"
			l.fields = append(l.fields, field{index: f.Index[0], public: public, excluded: excluded,
				encoded: public && !excluded && (generated || isVisible(f))})
		}
	}
	return l
}

// reference identifies what a pointer, map, slice or string refers to.
type reference struct {
	to     unsafe.Pointer
	length int
	typ    reflect.Type
}

func referenceOf(v reflect.Value) reference {
	r := reference{to: v.UnsafePointer(), typ: v.Type()}
	if v.Kind() == reflect.Slice || v.Kind() == reflect.String {
		r.length = v.Len()
	}
	return r
}

var pidType = reflect.TypeFor[*actor.PID]()

// mayHoldPID has the generated types that may refer to a PID. An interface, as for a oneof, may be anything.
var mayHoldPID = perType[bool]{compute: func(t reflect.Type) bool { return reachesPID(t, make(map[reflect.Type]bool)) }}

func reachesPID(t reflect.Type, seen map[reflect.Type]bool) bool {
	if t == pidType || t.Kind() == reflect.Interface {
		return true
	}
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return reachesPID(t.Elem(), seen)
	case reflect.Struct:
		for _, f := range layouts.of(t).fields {
			if reachesPID(t.Field(f.index).Type, seen) {
				return true
			}
		}
	default:
	}
	return false
}
