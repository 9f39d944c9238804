package codec

import (
	"math/bits"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"unsafe"

	"google.golang.org/protobuf/proto"

	"railyard/internal/base/mem"
)

// A message of sampleBytes or more is always measured, and a smaller one with a probability in proportion to its size.
const (
	sampleBits  = 14
	sampleBytes = 1 << sampleBits
)

// Meter estimates the heap memory of decoded messages. The zero value is ready for use, by one goroutine.
type Meter struct {
	last    reflect.Type
	samples *samples // of last
}

// samples holds what one type's messages take for each KiB of their encoding, by the binary logarithm of that. 0 means unknown.
type samples [sampleBits + 1]atomic.Uint64

var samplesByType = perType[*samples]{compute: func(reflect.Type) *samples { return new(samples) }}

// Heap returns the memory of a message that was decoded from that many bytes, and that no actor has yet.
func (m *Meter) Heap(message any, encoded int) uint64 {
	if plain, ok := message.([]byte); ok { // a serializer may have decompressed it
		return mem.Allocated(len(plain))
	}
	if encoded >= sampleBytes {
		return measure(message)
	}
	if t := reflect.TypeOf(message); t != m.last {
		m.last, m.samples = t, samplesByType.of(t)
	}
	size, sample := uint64(max(encoded, 1)), &m.samples[bits.Len(uint(encoded))]
	known := sample.Load()
	if known != 0 && rand.Uint64()%sampleBytes >= size { //nolint:gosec // a fixed period could keep missing one kind of message
		return known * size >> 10
	}
	heap := measure(message)
	factor := heap<<10/size + 1
	sample.Store(max(factor, (7*known+factor)/8)) // it rises at once, since too low an estimate breaks the limit
	return heap
}

func measure(message any) uint64 {
	var s scale
	if _, tree := message.(proto.Message); !tree {
		s.seen = make(map[reference]struct{})
	}
	v := reflect.ValueOf(message)
	if v.Kind() == reflect.Pointer && !v.IsNil() { // the message is the node's alone, even if it has a lock
		return s.object(v.Elem())
	}
	return s.object(v)
}

// scale adds up the memory of one message. It leaves out what unexported pointers refer to, and values with a lock, since a custom
// decoder may share those among messages.
type scale struct {
	seen map[reference]struct{} // nil if nothing can be reached twice
}

// object returns the memory of a value that is allocated by itself, and of all that it refers to.
func (s *scale) object(v reflect.Value) uint64 {
	return mem.Allocated(int(v.Type().Size())) + s.behind(v, true)
}

// behind returns the memory that a value refers to.
func (s *scale) behind(v reflect.Value, public bool) (heap uint64) {
	switch v.Kind() {
	case reflect.String:
		return mem.Allocated(v.Len())
	case reflect.Struct:
		for _, f := range layouts.of(v.Type()).fields {
			heap += s.behind(v.Field(f.index), public && f.public && !f.excluded)
		}
	case reflect.Array:
		return s.elements(v, public)
	case reflect.Slice:
		// Appending at most doubles a slice. Any further capacity is that of a larger array, of which a decoder hands out many parts.
		if size := min(v.Cap(), 2*v.Len()); size > 0 && s.isNew(v) {
			return mem.Allocated(size*int(v.Type().Elem().Size())) + s.elements(v, public)
		}
	case reflect.Map:
		if !v.IsNil() && s.isNew(v) {
			return s.entries(v, public)
		}
	case reflect.Pointer:
		if public && !v.IsNil() && (s.seen == nil || !layouts.of(v.Type().Elem()).locked) && s.isNew(v) {
			return s.object(v.Elem())
		}
	case reflect.Interface:
		if value := v.Elem(); value.Kind() == reflect.Pointer || value.Kind() == reflect.Map { // the interface holds these itself
			return s.behind(value, public)
		} else if value.IsValid() && public {
			return s.object(value)
		}
	default:
	}
	return heap
}

func (s *scale) isNew(v reflect.Value) bool {
	if s.seen == nil {
		return true
	}
	before := len(s.seen)
	s.seen[referenceOf(v)] = struct{}{}
	return len(s.seen) > before
}

func (s *scale) elements(v reflect.Value, public bool) (heap uint64) {
	if layouts.of(v.Type().Elem()).refers {
		for i := range v.Len() {
			heap += s.behind(v.Index(i), public)
		}
	}
	return heap
}

// A map has a header, and slots in groups of eight. It doubles those when seven of eight are full. Each slot has a control byte.
const (
	mapHeader = 48
	mapGroup  = 8
)

func (s *scale) entries(v reflect.Value, public bool) uint64 {
	t, slots := v.Type(), mapGroup
	for v.Len() > mapGroup && slots/8*7 < v.Len() {
		slots *= 2
	}
	heap := mapHeader + mem.Allocated(min(v.Len(), 1)*slots*int(t.Key().Size()+t.Elem().Size()+1))
	if public && (layouts.of(t.Key()).refers || layouts.of(t.Elem()).refers) {
		key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		for entry := writable(v).MapRange(); entry.Next(); {
			key.SetIterKey(entry)
			value.SetIterValue(entry)
			heap += s.behind(key, true) + s.behind(value, true)
		}
	}
	return heap
}

// writable returns a map without the mark of having been read from an unexported field.
func writable(m reflect.Value) reflect.Value {
	word := m.UnsafePointer()
	return reflect.NewAt(m.Type(), unsafe.Pointer(&word)).Elem()
}
