package codec

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"reflect"
	"sync"
)

// comparison compares a message with the result of its round trip. Unlike reflect.DeepEqual, it skips what holds no data, takes nil for
// empty, lets a decoder fill in unexported fields, and compares a type that encodes and decodes itself by its encoding.
type comparison struct {
	seen map[[2]reference]bool
	path []string // to the first difference, innermost first
}

// addressable returns a copy of a value that has an address.
func addressable(v reflect.Value) reflect.Value {
	result := reflect.New(v.Type()).Elem()
	result.Set(v)
	return result
}

// fieldOf returns a settable field of an addressable struct, even an unexported one.
func fieldOf(v reflect.Value, index int) reflect.Value {
	f := v.Field(index)
	if f.CanSet() {
		return f
	}
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// same takes addressable values of one type.
func (c *comparison) same(sent, got reflect.Value) bool {
	switch kind := sent.Kind(); {
	case codings.of(sent.Type()).paired():
		return reflect.DeepEqual(sent.Interface(), got.Interface()) || sameEncoding(sent, got)
	case kind == reflect.Struct:
		return c.sameFields(sent, got)
	case kind == reflect.Array:
		return c.sameElements(sent, got)
	case kind == reflect.Slice:
		return sent.Len() == got.Len() && c.sameElements(sent, got)
	case kind == reflect.Map:
		return sent.Len() == got.Len() && (c.isRepeated(sent, got) || c.sameEntries(sent, got))
	case kind == reflect.Func, kind == reflect.Chan:
		return true
	case kind != reflect.Pointer && kind != reflect.Interface:
		return sent.Equal(got) || sent.CanFloat() && math.IsNaN(sent.Float()) && math.IsNaN(got.Float())
	case sent.IsNil() || got.IsNil():
		return sent.IsNil() == got.IsNil() || kind == reflect.Interface && sameUntyped(sent, got)
	case kind == reflect.Pointer:
		return c.isRepeated(sent, got) || c.same(sent.Elem(), got.Elem())
	case sent.Elem().Type() == got.Elem().Type():
		return c.same(addressable(sent.Elem()), addressable(got.Elem()))
	default:
		return sameUntyped(sent, got)
	}
}

// isRepeated reports whether two references are the same, or have been compared before. A decoder may restore cycles.
func (c *comparison) isRepeated(sent, got reflect.Value) bool {
	pair := [2]reference{referenceOf(sent), referenceOf(got)}
	if pair[0] == pair[1] || c.seen[pair] {
		return true
	}
	if c.seen == nil {
		c.seen = make(map[[2]reference]bool)
	}
	c.seen[pair] = true
	return false
}

var dataFields = perType[[]reflect.StructField]{compute: func(t reflect.Type) (fields []reflect.StructField) {
	for f := range t.Fields() {
		if holdsData(t, f) {
			fields = append(fields, f)
		}
	}
	return fields
}}

func (c *comparison) sameFields(sent, got reflect.Value) bool {
	if m, ok := reflect.TypeAssert[*sync.Map](sent.Addr()); ok { // equal ones differ in their fields
		return c.sameEntries(entriesOf(m), entriesOf(got.Addr().Interface().(*sync.Map)))
	}
	for _, f := range dataFields.of(sent.Type()) {
		value := fieldOf(sent, f.Index[0])
		if (isVisible(f) || !value.IsZero()) && !c.same(value, fieldOf(got, f.Index[0])) {
			c.path = append(c.path, "."+f.Name)
			return false
		}
	}
	return true
}

func entriesOf(m *sync.Map) reflect.Value { return reflect.ValueOf(maps.Collect(m.Range)) }

func (c *comparison) sameElements(sent, got reflect.Value) bool {
	if sent.Type().Elem() == reflect.TypeFor[byte]() {
		return bytes.Equal(sent.Bytes(), got.Bytes())
	}
	for i := range sent.Len() {
		if !c.same(sent.Index(i), got.Index(i)) {
			return false
		}
	}
	return true
}

func (c *comparison) sameEntries(sent, got reflect.Value) bool {
	find := got.MapIndex
	if codings.of(sent.Type().Key()).paired() {
		byText := make(map[string]reflect.Value)
		for key, entry := range got.Seq2() {
			byText[keyText(key)] = entry
		}
		find = func(key reflect.Value) reflect.Value { return byText[keyText(key)] }
	}
	for key, entry := range sent.Seq2() {
		if other := find(key); !other.IsValid() || !c.same(addressable(entry), addressable(other)) {
			return false
		}
	}
	return true
}

// keyText returns a key as the encoder writes it in a map, or "" if it cannot.
func keyText(key reflect.Value) string {
	single := reflect.MakeMap(reflect.MapOf(key.Type(), reflect.TypeFor[bool]()))
	single.SetMapIndex(key, reflect.ValueOf(true))
	text, _ := marshalValue(single)
	return string(text)
}

func sameEncoding(sent, got reflect.Value) bool {
	want, errSent := marshalValue(sent)
	text, errGot := marshalValue(got)
	return errSent == nil && errGot == nil && bytes.Equal(want, text)
}

// sameUntyped compares interfaces whose values differ in type.
func sameUntyped(sent, got reflect.Value) bool {
	if _, exact := got.Interface().(json.Number); exact {
		return sameEncoding(sent, got)
	}
	want, errSent := roundTrip(reflect.ValueOf(new(sent.Interface())).Elem())
	value, errGot := roundTrip(reflect.ValueOf(new(got.Interface())).Elem())
	return errSent == nil && errGot == nil && checkUntyped(sent.Interface()) == nil &&
		reflect.DeepEqual(want.Interface(), value.Interface())
}
