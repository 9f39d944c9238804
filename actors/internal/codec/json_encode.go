package codec

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math/big"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

var errNotUTF8 = errors.New("JSON does not carry a string that is not UTF-8 (use []byte)")

// MarshalJSON is json.Marshal, except that it fails where the receiver would decode another value.
func MarshalJSON(value any) ([]byte, error) {
	text, err := json.Marshal(value) // first, since it refuses cycles
	if err != nil {
		return nil, err
	}
	if !keepsStrings(value, text) {
		return nil, errNotUTF8
	}
	v := reflect.ValueOf(value)
	switch shape := jsonShapes.of(v.Type()); {
	case shape.doubtful:
		err = checkRoundTrip(v, text)
	case shape.dynamic:
		err = checkInterfaces(v, false)
	}
	return text, err
}

// keepsStrings reports whether all the strings that a value has put into its encoding are valid.
func keepsStrings(value any, text []byte) bool {
	if !utf8.Valid(text) { // from a type's own encoder
		return false
	}
	// The encoder writes U+FFFD for an invalid byte, in a form that depends on Go's release.
	if !bytes.Contains(text, []byte(`\ufffd`)) && !bytes.Contains(text, []byte("\uFFFD")) {
		return true
	}
	_, err := jsonv2.Marshal(value, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
	return err == nil
}

// checkRoundTrip decodes a message as its receiver will, and compares the two.
func checkRoundTrip(sent reflect.Value, text []byte) error {
	if sent.Kind() == reflect.Pointer && sent.IsNil() { // it arrives as an empty message, as with protobuf
		return nil
	}
	got, err := decodeJSON(sent.Type(), text)
	if err != nil {
		return fmt.Errorf("the receiver could not decode it: %w", err)
	}
	var c comparison
	if !c.same(addressable(sent), addressable(reflect.ValueOf(got))) {
		slices.Reverse(c.path)
		return fmt.Errorf(`JSON would change the value of %v%s (change its type, or tag it json:"-")`,
			sent.Type(), strings.Join(c.path, ""))
	}
	return nil
}

// checkUntyped checks the value of an interface, which arrives as maps, slices, strings and numbers of type float64.
func checkUntyped(value any) (err error) {
	switch value := value.(type) {
	case nil, bool, string, float64:
	case []any:
		for i := 0; i < len(value) && err == nil; i++ {
			err = checkUntyped(value[i])
		}
	case map[string]any:
		for _, entry := range value {
			if err = checkUntyped(entry); err != nil {
				break
			}
		}
	default:
		if err = untypedShapes.of(reflect.TypeOf(value)).err; err == nil {
			err = checkInterfaces(reflect.ValueOf(value), true)
		}
	}
	return err
}

// checkInterfaces checks the values of the interfaces in what json.Marshal has encoded. untyped means that v is within one.
func checkInterfaces(v reflect.Value, untyped bool) (err error) {
	if codings.of(v.Type()).encoderAt(v.CanAddr()) != nil && v.CanInterface() {
		if untyped {
			return checkOwnNumbers(v)
		}
		return nil
	}
	switch kind := v.Kind(); {
	case v.CanInt() && untyped && !fitsFloat(uint64(max(v.Int(), -v.Int()))), v.CanUint() && untyped && !fitsFloat(v.Uint()):
		return roundedError(v)
	case kind == reflect.Interface:
		return checkUntyped(v.Interface())
	case kind == reflect.Pointer && !v.IsNil():
		return checkInterfaces(v.Elem(), untyped)
	case kind == reflect.Struct:
		for _, f := range encodedFields.of(v.Type()) {
			if err == nil && !f.quoted {
				err = checkInterfaces(v.Field(f.index), untyped)
			}
		}
	case kind != reflect.Slice && kind != reflect.Array && kind != reflect.Map:
	case v.Type().Elem().Kind() == reflect.Uint8, !untyped && !untypedShapes.of(reflect.PointerTo(v.Type())).dynamic:
	case kind == reflect.Map:
		for entry := v.MapRange(); err == nil && entry.Next(); {
			err = checkInterfaces(entry.Value(), untyped)
		}
	default:
		for i := 0; err == nil && i < v.Len(); i++ {
			err = checkInterfaces(v.Index(i), untyped)
		}
	}
	return err
}

type encodedField struct {
	index  int
	quoted bool // an integer that is written as a string
}

var encodedFields = perType[[]encodedField]{compute: func(t reflect.Type) (fields []encodedField) {
	for f := range t.Fields() {
		if isVisible(f) && holdsData(t, f) {
			zero, options := reflect.Zero(pointee(f.Type)), strings.Split(f.Tag.Get("json"), ",")[1:]
			fields = append(fields, encodedField{f.Index[0], (zero.CanInt() || zero.CanUint()) && slices.Contains(options, "string")})
		}
	}
	return fields
}}

func fitsFloat(magnitude uint64) bool {
	const mantissa = 53
	return bits.Len64(magnitude)-bits.TrailingZeros64(magnitude) <= mantissa
}

func roundedError(number any) error {
	return fmt.Errorf("JSON would round the integer %v in a value of type any (give it an integer type, or send a string)", number)
}

// checkOwnNumbers checks the integers that a type's own encoder writes.
func checkOwnNumbers(v reflect.Value) error {
	if v.IsZero() { // the encoder may have omitted it
		return nil
	}
	text, err := marshalValue(v)
	if err != nil || text[0] == '"' {
		return nil //nolint:nilerr // the message has been encoded, so this part was omitted
	}
	tokens := jsontext.NewDecoder(bytes.NewBuffer(text), json.DefaultOptionsV1())
	for token, err := tokens.ReadToken(); err == nil; token, err = tokens.ReadToken() {
		if token.Kind() != '0' {
			continue
		}
		if n, integer := new(big.Int).SetString(token.String(), 10); integer {
			if _, accuracy := n.Float64(); accuracy != big.Exact {
				return roundedError(n)
			}
		}
	}
	return nil
}
