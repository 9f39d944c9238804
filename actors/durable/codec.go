package durable

import (
	"bytes"
	"cmp"
	"encoding"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"railyard/rma"
)

// This file turns the application's values into what is stored.

const (
	maxState   = 1 << 20
	maxMessage = 128 << 10 // also of a reply and an event
	// maxDepth is less than the 10,000 levels that package json takes, since this package puts each value into others.
	maxDepth = 9990
)

var errUnreadable = errors.New("this member cannot read it, and a newer one may have written it")

// Dropped is the type for a field that is no longer wanted. It reads anything, and is never written.
type Dropped struct{}

// UnmarshalJSON implements json.Unmarshaler.
func (*Dropped) UnmarshalJSON([]byte) error { return nil }

var (
	durations = jsonv1.FormatDurationAsNano(true)
	// writing omits zero fields, so an older release can read a value until a new field is used.
	writing = json.JoinOptions(durations, json.OmitZeroStructFields(true), json.Deterministic(true))
	// reading refuses unknown fields at any depth, so that none is dropped.
	reading = json.JoinOptions(durations, json.RejectUnknownMembers(true))
)

func encodeWithin(v any, limit int) ([]byte, error) {
	data, err := json.Marshal(v, writing)
	if err != nil { // such as a string that is not UTF-8, or a NaN
		return nil, fmt.Errorf("%w: %w", rma.ErrMalformed, err)
	}
	if len(data) > limit {
		return nil, fmt.Errorf("%w: a %v has %d bytes as JSON, and the limit is %d",
			rma.ErrTooLarge, pointee(reflect.TypeOf(v)), len(data), limit)
	}
	if isTooDeep(data) {
		return nil, fmt.Errorf("%w: a %v has more than %d levels as JSON", rma.ErrTooLarge, pointee(reflect.TypeOf(v)), maxDepth)
	}
	return data, nil
}

func isTooDeep(data []byte) bool {
	if len(data) <= 2*maxDepth || bytes.Count(data, []byte("{"))+bytes.Count(data, []byte("[")) <= maxDepth {
		return false
	}
	for d := jsontext.NewDecoder(bytes.NewBuffer(data)); d.StackDepth() <= maxDepth; {
		if _, err := d.ReadToken(); err != nil {
			return false
		}
	}
	return true
}

// encodeOwn is for this package's types, whose texts have been checked.
func encodeOwn(v any) []byte {
	data, err := json.Marshal(v, writing)
	if err != nil {
		panic(err)
	}
	return data
}

// decode leaves v alone if there is no data.
func decode(data []byte, v any) error {
	if len(data) == 0 {
		return nil
	}
	return json.Unmarshal(data, v, reading)
}

func pointee(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// names has the stored name of each type of message that has been used.
var names sync.Map

// nameOf returns the stored name of a type of message.
func nameOf(t reflect.Type) (string, error) {
	if name, known := names.Load(t); known {
		return name.(string), nil
	}
	name := pointee(t).Name()
	if pointee(t).Kind() == reflect.Struct {
		if f, embeds := pointee(t).FieldByName("For"); embeds && len(f.Index) == 1 {
			name = cmp.Or(f.Tag.Get("durable"), name)
		}
	}
	if !validName(name) {
		return "", fmt.Errorf("%w: %v needs a name of letters, digits and \"_.-\": tag its For with `durable:\"Name\"`", ErrConfig, t)
	}
	names.Store(t, name)
	return name, nil
}

// checkType returns an error that names the parts of a type which would not come back from the store as they were.
func checkType(t reflect.Type) error {
	s := survey{seen: make(map[reflect.Type]bool)}
	if s.inspect(t, t.String()); len(s.faults) > 0 {
		return fmt.Errorf(`JSON does not keep %s (change each such field, or tag it json:"-")`, strings.Join(s.faults, ", "))
	}
	return nil
}

// survey visits the types that a type refers to.
type survey struct {
	seen   map[reflect.Type]bool
	faults []string
}

var (
	marshalers   = []reflect.Type{reflect.TypeFor[json.MarshalerTo](), reflect.TypeFor[json.Marshaler](), textMarshaler}
	unmarshalers = []reflect.Type{reflect.TypeFor[json.UnmarshalerFrom](), reflect.TypeFor[json.Unmarshaler](), textUnmarshaler}

	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
	zeroTest        = reflect.TypeFor[interface{ IsZero() bool }]()
)

func hasAny(t reflect.Type, methods []reflect.Type) bool {
	return slices.ContainsFunc(methods, reflect.PointerTo(t).Implements)
}

func (s *survey) fault(path, why string) { s.faults = append(s.faults, path+" ("+why+")") }

func (s *survey) inspect(t reflect.Type, path string) {
	if t = pointee(t); s.seen[t] || t == reflect.TypeFor[Dropped]() {
		return
	}
	s.seen[t] = true
	switch writes := hasAny(t, marshalers); {
	case writes && !hasAny(t, unmarshalers):
		s.fault(path, "it has a method to marshal, and none to unmarshal")
	case !writes && t.Kind() != reflect.String && reflect.PointerTo(t).Implements(textUnmarshaler):
		s.fault(path, "it has a method to unmarshal, and none to marshal")
	case writes:
		s.inspectPromoted(t, path)
	case t.Kind() == reflect.Struct:
		s.inspectFields(t, path, make(map[string]bool))
	case t.Kind() == reflect.Map:
		if key := t.Key(); key.Kind() != reflect.String && !isNumber(key) && !reflect.PointerTo(key).Implements(textMarshaler) {
			s.fault(path, "its keys are neither strings nor numbers")
		} else {
			s.inspect(key, path+"[key]")
		}
		s.inspect(t.Elem(), path+"[]")
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		s.inspect(t.Elem(), path+"[]")
	case t.Kind() != reflect.String && t.Kind() != reflect.Bool && !isNumber(t):
		s.fault(path, "its type is "+t.String())
	}
}

func isNumber(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Float64 }

// isLostIfZero finds a field that is omitted while it holds something, such as the currency of an amount of 0, or a pointer to that.
func isLostIfZero(field reflect.Type) bool {
	t := pointee(field)
	if !reflect.PointerTo(t).Implements(zeroTest) || t == reflect.TypeFor[time.Time]() {
		return false
	}
	return t != field || t.Kind() == reflect.Struct && t.NumField() > 1 && !hasAny(t, marshalers)
}

// inspectPromoted finds a struct that would be written as only the value that it embeds, such as a time.Time.
func (s *survey) inspectPromoted(t reflect.Type, path string) {
	if t.Kind() != reflect.Struct {
		return
	}
	embeds, stored := false, 0
	for f := range t.Fields() {
		embeds = embeds || f.Anonymous && hasAny(pointee(f.Type), marshalers)
		if f.Type.Size() > 0 && f.Tag.Get("json") != "-" {
			stored++
		}
	}
	if embeds && stored > 1 {
		s.fault(path, "it embeds a type with a method to marshal")
	}
}

// inspectFields adds a struct's names to those of the struct that embeds it.
func (s *survey) inspectFields(t reflect.Type, path string, taken map[string]bool) {
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, _, _ := strings.Cut(tag, ",")
		switch at := path + "." + f.Name; {
		case tag == "-" || f.Name == "_":
		case f.Anonymous && name == "" && pointee(f.Type).Kind() == reflect.Struct && !taken[f.Type.String()]:
			taken[f.Type.String()] = true
			s.inspectFields(pointee(f.Type), at, taken)
		case !f.IsExported():
			s.fault(at, "it is not exported")
		case taken[cmp.Or(name, f.Name)] || f.Anonymous && taken[f.Type.String()]:
			s.fault(at, "another field has its name")
		case isLostIfZero(f.Type):
			s.fault(at, "its method IsZero has it omitted, even if it is set")
		default:
			taken[cmp.Or(name, f.Name)] = true
			s.inspect(f.Type, at)
		}
	}
}
