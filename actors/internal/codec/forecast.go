package codec

import (
	"math/bits"
	"math/rand/v2"
	"reflect"
	"sync/atomic"

	"google.golang.org/protobuf/reflect/protoreflect"

	"railyard/internal/base/mem"
	"railyard/wire"
)

// Forecast estimates, at their sender, what the small messages of one Go type will take once they are decoded. It is safe for concurrent
// use.
type Forecast struct {
	// perKiB holds what they take for each KiB of their encoding, by the binary logarithm of that. 0 means unknown.
	perKiB [17]atomic.Uint64
}

var forecasts = perType[*Forecast]{compute: func(reflect.Type) *Forecast { return new(Forecast) }}

// ForecastOf returns the forecast for a type that protobuf or JSON encodes.
func ForecastOf(t reflect.Type) *Forecast { return forecasts.of(t) }

// MayGrow reports whether a protobuf message of that type can take much more than its encoding.
func MayGrow(t reflect.Type, d protoreflect.MessageDescriptor) bool {
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); f.Message() != nil || f.IsList() {
			return true
		}
	}
	return t.Elem().Size() > plainStruct
}

// Heap returns the estimate for a message that has just been encoded in so many bytes, or 0 if that is not a small one. It measures a
// message with a probability in proportion to its size.
func (f *Forecast) Heap(message any, encoded int) uint64 {
	if encoded > wire.MaxInline {
		return 0
	}
	size, sample := uint64(max(encoded, 1)), &f.perKiB[bits.Len(uint(encoded))]
	known := sample.Load()
	if known == 0 || rand.Uint64()%wire.MaxInline < size { //nolint:gosec // a fixed period could keep missing one kind of message
		s := survey{references: encoded + 1}
		known = addSample(sample, s.boxed(reflect.ValueOf(message)), size)
	}
	return known * size >> 10
}

// HeapOfAny is Heap for a message of any size.
func (f *Forecast) HeapOfAny(message any, encoded int) uint64 {
	if encoded <= wire.MaxInline {
		return f.Heap(message, encoded)
	}
	s := survey{references: encoded + 1}
	return s.boxed(reflect.ValueOf(message))
}

// surveyed is how many elements of a slice or map stand for all.
const surveyed = 4

// survey estimates the memory of a message that has just been encoded. The message is its sender's, so survey reads only what the encoder
// has read: other goroutines may be changing the rest. It counts a value for each reference to it, as the receiver gets a copy for each.
type survey struct {
	// references is how many more it follows. Each has taken a byte of the encoding, so this ends only a cycle that was omitted.
	references int
}

// boxed returns the memory of the value of an interface.
func (s *survey) boxed(v reflect.Value) uint64 {
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Map { // the interface holds these itself
		return s.behind(v)
	}
	return s.object(v)
}

// object returns the memory of a value that is allocated by itself, and of all that it refers to.
func (s *survey) object(v reflect.Value) uint64 {
	return mem.Allocated(int(v.Type().Size())) + s.behind(v)
}

// behind returns the memory that a value refers to.
func (s *survey) behind(v reflect.Value) (heap uint64) {
	if v.Kind() == reflect.String {
		return mem.Allocated(v.Len())
	}
	if t := v.Type(); codings.of(t).encoder != nil && !isGenerated(t) { // its own encoder may read anything or nothing
		return 0
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, f := range layouts.of(v.Type()).fields {
			if f.encoded {
				heap += s.behind(v.Field(f.index))
			}
		}
	case kind == reflect.Array:
		return s.elements(v)
	case layouts.of(v.Type()).refers && !v.IsNil() && s.references > 0:
		s.references--
		return s.target(v)
	}
	return heap
}

// target is behind for a slice, map, interface or pointer that is not nil.
func (s *survey) target(v reflect.Value) uint64 {
	switch v.Kind() {
	case reflect.Slice:
		return mem.Allocated(v.Len()*int(v.Type().Elem().Size())) + s.elements(v)
	case reflect.Map:
		return s.entries(v)
	case reflect.Interface:
		return s.boxed(v.Elem())
	default:
		return s.object(v.Elem())
	}
}

func (s *survey) elements(v reflect.Value) (heap uint64) {
	if v.Len() == 0 || !layouts.of(v.Type().Elem()).refers {
		return 0
	}
	step := (v.Len() + surveyed - 1) / surveyed
	for i := rand.IntN(step); i < v.Len(); i += step { //nolint:gosec // each element has the same chance
		heap += s.behind(v.Index(i))
	}
	return heap * uint64(step)
}

func (s *survey) entries(v reflect.Value) uint64 {
	var heap, seen uint64
	for entry := v.MapRange(); seen < surveyed && entry.Next(); seen++ {
		heap += s.behind(entry.Key()) + s.behind(entry.Value())
	}
	return mapTable(v) + heap*uint64(v.Len())/max(seen, 1)
}
