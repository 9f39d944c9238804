package codec

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// This file finds what encoding/json would drop or change without an error.

// CheckJSON returns an error that names the fields of a type which JSON does not carry.
func CheckJSON(t reflect.Type) error { return jsonShapes.of(t).err }

// jsonShape is what a type's declaration says about its values as JSON.
type jsonShape struct {
	err error
	// dynamic means that it has an empty interface, so that only a value shows all its types.
	dynamic bool
}

var jsonShapes = perType[jsonShape]{compute: func(t reflect.Type) jsonShape {
	s := jsonSurvey{seen: make(map[reflect.Type]bool)}
	s.inspect(t, t.String())
	if len(s.faults) == 0 {
		return jsonShape{dynamic: s.dynamic}
	}
	return jsonShape{err: fmt.Errorf(`JSON does not carry %s (change each such field, or tag it json:"-")`, strings.Join(s.faults, ", "))}
}}

// jsonSurvey visits the types that a type refers to.
type jsonSurvey struct {
	seen    map[reflect.Type]bool
	faults  []string
	dynamic bool
}

var errorType = reflect.TypeFor[error]()

func encodesItself(t reflect.Type) bool {
	switch reflect.New(t).Interface().(type) {
	case json.Marshaler, json.Unmarshaler, encoding.TextMarshaler, proto.Message:
		return true
	}
	return false
}

func (s *jsonSurvey) inspect(t reflect.Type, path string) {
	if s.seen[t] || encodesItself(t) {
		return
	}
	switch t.Kind() {
	case reflect.Interface:
		s.dynamic = true
		if t.NumMethod() > 0 {
			s.faults = append(s.faults, "the interface "+path)
		}
	case reflect.Func, reflect.Chan, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		s.faults = append(s.faults, fmt.Sprintf("the %v %s", t.Kind(), path))
	case reflect.Map:
		if !isJSONKey(t.Key()) {
			s.faults = append(s.faults, "the keys of "+path)
		}
		fallthrough
	case reflect.Pointer, reflect.Slice, reflect.Array:
		s.seen[t] = true
		s.inspect(t.Elem(), path)
	case reflect.Struct:
		s.seen[t] = true
		s.inspectFields(t, path, make(map[string]bool))
	default:
	}
}

func isJSONKey(t reflect.Type) bool {
	zero := reflect.Zero(t)
	return t.Kind() == reflect.String || zero.CanInt() || zero.CanUint() || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// inspectFields visits a struct, and those that it embeds. names has the keys that their JSON object has so far.
func (s *jsonSurvey) inspectFields(t reflect.Type, path string, names map[string]bool) {
	for field := range t.Fields() {
		tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		name, at, inner := cmp.Or(tag, field.Name), path+"."+field.Name, pointee(field.Type)
		switch embedded := field.Anonymous && inner.Kind() == reflect.Struct; {
		case !holdsData(field):
		case field.Type == errorType && !field.IsExported() && reflect.PointerTo(t).Implements(errorType): // an error's private cause
		case embedded && tag == "":
			if key := "," + inner.String(); !names[key] { // no JSON key has a comma, and a struct may embed a pointer to itself
				names[key] = true
				s.inspectFields(inner, at, names)
			}
		case !field.IsExported() && !embedded:
			if kind := inner.Kind(); kind != reflect.Func && kind != reflect.Chan {
				s.faults = append(s.faults, "the unexported "+at)
			}
		case names[name]:
			s.faults = append(s.faults, fmt.Sprintf("a second field named %q, %s", name, at))
		default:
			names[name] = true
			s.inspect(field.Type, at)
		}
	}
}

// holdsData reports whether a field is more than padding or a lock, and has not been excluded from JSON.
func holdsData(field reflect.StructField) bool {
	return field.Tag.Get("json") != "-" && field.Name != "_" && field.Type.Size() > 0 && !isLock(pointee(field.Type))
}

func isLock(t reflect.Type) bool { return t.PkgPath() == "sync" }

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

var errNotUTF8 = errors.New("JSON does not carry a string that is not UTF-8 (use []byte)")

// MarshalJSON is json.Marshal, except that it fails where that would change the value.
func MarshalJSON(value any) ([]byte, error) {
	text, err := json.Marshal(value) // first, since it refuses cycles
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(text) { // from a type's own encoder
		return nil, errNotUTF8
	}
	// The encoder writes U+FFFD for an invalid byte, in a form that depends on Go's release.
	replaced := bytes.Contains(text, []byte(`\ufffd`)) || bytes.Contains(text, []byte("\uFFFD"))
	if v := reflect.ValueOf(value); replaced || jsonShapes.of(v.Type()).dynamic {
		err = checkJSONValue(v)
	}
	return text, err
}

// checkJSONValue visits what json.Marshal has encoded.
func checkJSONValue(v reflect.Value) (err error) {
	if selfEncoding.of(v.Type()) {
		return checkOwnText(v)
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return errNotUTF8
		}
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil
		}
		if v.Kind() == reflect.Interface {
			err = CheckJSON(v.Elem().Type())
		}
		if err == nil {
			err = checkJSONValue(v.Elem())
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && err == nil && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			err = checkJSONValue(v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); err == nil && entry.Next(); {
			err = cmp.Or(checkJSONValue(entry.Key()), checkJSONValue(entry.Value()))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if err == nil && holdsData(field) && (field.IsExported() || field.Anonymous && pointee(field.Type).Kind() == reflect.Struct) {
				err = checkJSONValue(value)
			}
		}
	default:
	}
	return err
}

// selfEncoding leaves out protobuf messages, whose strings encoding/json writes like any others.
var selfEncoding = perType[bool]{compute: func(t reflect.Type) bool {
	switch reflect.New(t).Interface().(type) {
	case json.Marshaler, encoding.TextMarshaler:
		return true
	}
	return false
}}

// checkOwnText checks the string of a type that encodes itself as one.
func checkOwnText(v reflect.Value) error {
	if v.CanAddr() {
		v = v.Addr()
	}
	if !v.CanInterface() {
		return nil
	}
	switch m := v.Interface().(type) {
	case json.Marshaler:
	case encoding.TextMarshaler:
		if text, err := m.MarshalText(); err != nil || !utf8.Valid(text) {
			return cmp.Or(err, errNotUTF8)
		}
	}
	return nil
}
