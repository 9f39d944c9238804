package codec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// This file sorts types into three classes: JSON carries all their values, some of them, or loses a field. Whatever is not plainly in the
// first class or the last is left to a round trip of each message (json_encode.go).

// CheckJSON returns an error that names the fields of a type which JSON does not carry.
func CheckJSON(t reflect.Type) error { return jsonShapes.of(t).err }

// jsonShape is what a type's declaration says about its values as JSON.
type jsonShape struct {
	err error
	// doubtful means that only a round trip shows whether a value is carried.
	doubtful bool
	// dynamic means that it has an interface, so that only a value shows all its types.
	dynamic bool
}

var (
	jsonShapes = perType[jsonShape]{compute: func(t reflect.Type) jsonShape { return surveyJSON(t, false) }}
	// untypedShapes are for the values of interfaces. Those are decoded as maps, slices, strings and numbers, by none of their methods.
	untypedShapes = perType[jsonShape]{compute: func(t reflect.Type) jsonShape { return surveyJSON(t, true) }}
)

func surveyJSON(t reflect.Type, untyped bool) jsonShape {
	s := jsonSurvey{untyped: untyped, seen: make(map[placedType]bool)}
	s.inspect(pointee(t), t.String(), t.Kind() == reflect.Pointer)
	if len(s.faults) > 0 {
		s.err = fmt.Errorf(`JSON does not carry %s (change each such field, or tag it json:"-")`, strings.Join(s.faults, ", "))
	}
	return s.jsonShape
}

// jsonSurvey visits the types that a type refers to.
type jsonSurvey struct {
	jsonShape
	untyped bool
	seen    map[placedType]bool
	faults  []string
}

// placedType is a type, and whether the encoder can take its address. Only then does that call methods with a pointer receiver.
type placedType struct {
	reflect.Type
	addressable bool
}

func (s *jsonSurvey) fault(format string, args ...any) {
	s.faults = append(s.faults, fmt.Sprintf(format, args...))
}

func (s *jsonSurvey) inspect(t reflect.Type, path string, addressable bool) {
	placed := placedType{t, addressable}
	if s.seen[placed] {
		return
	}
	s.seen[placed] = t.Kind() == reflect.Struct || t.Name() != "" && t.Kind() != reflect.Interface
	c := codings.of(t)
	switch encoder := c.encoderAt(addressable); {
	case encoder == nil && (s.untyped || c.decoder == nil):
		s.inspectKind(t, path, addressable)
	case encoder == nil && c.encoder != nil:
		s.fault("%s, since only *%v has its encoder", path, t)
	case encoder != nil && !declares(t, encoder) && (s.untyped || !c.ownDecoder):
		s.inspectWrapper(t, encoder, path)
	default:
		s.doubtful = s.doubtful || !c.paired() || encoder != c.encoder
	}
}

// inspectWrapper visits a struct whose encoder is that of an embedded field, and so cannot see the others.
func (s *jsonSurvey) inspectWrapper(t, encoder reflect.Type, path string) {
	inner, _ := embeddedWith(t, encoder)
	for _, name := range siblings(t, inner) {
		s.fault("%s.%s, since the embedded %v encodes the whole struct", path, name, inner.Type)
	}
	s.doubtful = s.doubtful || inner.Type.Kind() == reflect.Pointer || codings.of(inner.Type).decoder != codings.of(t).decoder
	s.inspect(inner.Type, path+"."+inner.Name, true)
}

func (s *jsonSurvey) inspectKind(t reflect.Type, path string, addressable bool) {
	switch t.Kind() {
	case reflect.Interface:
		s.dynamic = true
		if t.NumMethod() > 0 && !s.untyped {
			s.fault("the interface %s", path)
		}
	case reflect.Func, reflect.Chan, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		s.fault("the %v %s", t.Kind(), path)
	case reflect.Map:
		s.inspectKey(t.Key(), path)
		s.inspect(t.Elem(), path, false)
	case reflect.Pointer:
		s.doubtful = s.doubtful || isNullable(t.Elem()) // JSON has only one null
		s.inspect(t.Elem(), path, true)
	case reflect.Slice, reflect.Array:
		s.inspect(t.Elem(), path, addressable || t.Kind() == reflect.Slice)
	case reflect.Struct:
		s.inspectStruct(t, path, addressable)
	default:
	}
}

func isNullable(t reflect.Type) bool {
	return slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}, t.Kind())
}

func (s *jsonSurvey) inspectKey(t reflect.Type, path string) {
	if codings.of(pointee(t)).hasMethods() {
		paired := declares(t, firstImplemented(t, textEncoders)) && declares(t, firstImplemented(reflect.PointerTo(t), textDecoders))
		s.doubtful = s.doubtful || !paired || t.Kind() == reflect.String // the encoder writes a string as it is
		return
	}
	probe := reflect.MakeMap(reflect.MapOf(t, reflect.TypeFor[int]()))
	probe.SetMapIndex(reflect.Zero(t), reflect.ValueOf(0))
	if _, err := roundTrip(probe); err != nil {
		s.fault("the keys of %s", path)
	}
}

func (s *jsonSurvey) inspectStruct(t reflect.Type, path string, addressable bool) {
	faults := len(s.faults)
	var o outline
	probe := reflect.New(s.inspectFields(t, path, addressable, &o)).Elem()
	for _, f := range o.fields {
		probe.FieldByIndex(f.index).SetBool(true)
	}
	carried, err := roundTrip(probe)
	for _, f := range o.fields {
		if err != nil || !carried.FieldByIndex(f.index).Bool() {
			s.fault("%s, since a second field has its name", f.path)
		}
	}
	if isGenerated(t) && !s.untyped && len(s.faults) > faults { // its owner cannot change it, and may never set a oneof
		s.faults, s.doubtful = s.faults[:faults], true
	}
}

// outline describes a copy of a struct type that has the same names and embedding, and only fields of type bool. Its round trip shows
// which of them the encoder drops.
type outline struct {
	fields []outlineField // those that hold data
	// The embedded struct at hand has this index, and lies within these types.
	index []int
	outer []reflect.Type
}

type outlineField struct {
	index []int
	path  string
}

// inspectFields visits a struct and those that it embeds, and returns the type of its outline.
func (s *jsonSurvey) inspectFields(t reflect.Type, path string, addressable bool, o *outline) reflect.Type {
	var fields []reflect.StructField
	index, outer := o.index, append(slices.Clip(o.outer), t)
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		at, inner, data := path+"."+f.Name, pointee(f.Type), holdsData(t, f)
		copied := reflect.StructField{Name: f.Name, Type: reflect.TypeFor[bool](), Tag: reflect.StructTag(fmt.Sprintf("json:%q", name+","))}
		if !f.IsExported() {
			copied.Name = "Unexported_" + f.Name
		}
		o.index, o.outer = append(slices.Clip(index), len(fields)), outer
		s.doubtful = s.doubtful || data && !isPlain(f)
		switch {
		case !isVisible(f) && data:
			s.fault("the unexported %s", at)
			continue
		case !isVisible(f), isEmbeddedStruct(f) && name == "" && (!data || slices.Contains(outer, inner)):
			s.doubtful = s.doubtful || data
			continue
		case isEmbeddedStruct(f) && name == "":
			copied.Type, copied.Anonymous, copied.Tag = s.inspectFields(inner, at, addressable || inner != f.Type, o), true, ""
		case data:
			o.fields = append(o.fields, outlineField{o.index, at})
			s.inspect(f.Type, at, addressable)
		}
		fields = append(fields, copied)
	}
	return reflect.StructOf(fields)
}

// isVisible reports whether the encoder looks at a field.
func isVisible(f reflect.StructField) bool {
	return f.Tag.Get("json") != "-" && (f.IsExported() || isEmbeddedStruct(f))
}

func isEmbeddedStruct(f reflect.StructField) bool {
	return f.Anonymous && pointee(f.Type).Kind() == reflect.Struct
}

// isPlain reports whether a field's tag and embedding have the same effect on all its values.
func isPlain(f reflect.StructField) bool {
	name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	inner := pointee(f.Type)
	for option := range strings.SplitSeq(options, ",") {
		switch option {
		case "", "omitempty":
		case "omitzero":
			asked := reflect.PointerTo(inner).Implements(reflect.TypeFor[interface{ IsZero() bool }]())
			if asked && (inner != f.Type || codings.of(inner).encoder == nil) {
				return false
			}
		case "string":
			if codings.of(inner).hasMethods() {
				return false
			}
		default:
			return false
		}
	}
	if !isEmbeddedStruct(f) {
		return true
	}
	// An embedded pointer arrives as nil unless one of its fields is written.
	return name == "" && !codings.of(inner).hasMethods() && (inner == f.Type || f.IsExported() && alwaysWritesField(inner))
}

func alwaysWritesField(t reflect.Type) bool {
	return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
		return isVisible(f) && !f.Anonymous && !strings.Contains(f.Tag.Get("json"), ",")
	})
}

var errorType = reflect.TypeFor[error]()

// holdsData reports whether a field of a struct is part of its value. Padding, locks, and what is excluded from JSON are not. Nor are an
// unexported function or channel, the cause of an error, or protobuf's own state.
func holdsData(of reflect.Type, f reflect.StructField) bool {
	inner := pointee(f.Type)
	switch {
	case f.Tag.Get("protobuf") != "" || f.Tag.Get("protobuf_oneof") != "":
		return true
	case f.Tag.Get("json") == "-" || f.Name == "_" || f.Type.Size() == 0 || isLock(inner) && inner != reflect.TypeFor[sync.Map]():
		return false
	case f.IsExported():
		return true
	}
	return inner.Kind() != reflect.Func && inner.Kind() != reflect.Chan && !isGenerated(of) &&
		(f.Type != errorType || !reflect.PointerTo(of).Implements(errorType))
}

func isLock(t reflect.Type) bool { return t.PkgPath() == "sync" }

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// roundTrip encodes a value, and returns an addressable one that is decoded from that.
func roundTrip(v reflect.Value) (reflect.Value, error) {
	text, err := marshalValue(v)
	if err != nil {
		return reflect.Value{}, err
	}
	result := reflect.New(v.Type())
	return result.Elem(), json.Unmarshal(text, result.Interface())
}

// marshalValue encodes a part of a message as the encoder does in its place.
func marshalValue(v reflect.Value) ([]byte, error) {
	if v.CanAddr() {
		v = v.Addr()
	}
	return json.Marshal(v.Interface())
}
