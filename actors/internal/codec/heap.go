package codec

import (
	"math/bits"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync/atomic"
	"unsafe"

	"google.golang.org/protobuf/proto"

	"railyard/endpoint/session"
	"railyard/internal/base/mem"
)

// A message of sampleBytes or more is always measured, and a smaller one with a probability in proportion to its size.
const (
	sampleBits  = 14
	sampleBytes = 1 << sampleBits
)

// A decoder may look values up instead of allocating them. Those take no memory, and a second decoding of the message refers to the same
// ones. That is tried if a message seems to take more than plainGrowth times its encoding, and over twice what its type has been proven to.
// So a decoder that only allocates runs twice for a few messages in the life of a process.
const (
	plainGrowth = 8
	plainStruct = 256 // added to the size of each encoding
)

// Meter estimates the heap memory of decoded messages. The zero value is ready for use, by one goroutine.
type Meter struct {
	last    reflect.Type
	samples *samples // of last
}

// samples is what has been measured of one type.
type samples struct {
	// perKiB holds what its messages take for each KiB of their encoding, by the binary logarithm of that. 0 means unknown.
	perKiB [sampleBits + 1]atomic.Uint64
	// proven holds the highest growth that a second decoding has confirmed, by the same logarithm.
	proven [32]atomic.Uint64
}

var samplesByType = perType[*samples]{compute: func(reflect.Type) *samples { return new(samples) }}

// Heap returns the memory of a message that c has decoded from d, and that no actor has yet. It may decode d again.
func (m *Meter) Heap(c *Codec, message any, d *session.Delivery) uint64 {
	if t := reflect.TypeOf(message); t != m.last {
		m.last, m.samples = t, samplesByType.of(t)
	}
	encoded := len(d.Payload)
	if plain, ok := message.([]byte); ok && len(plain) <= encoded {
		return mem.Allocated(len(plain))
	} else if ok || encoded >= sampleBytes { // a serializer may have decompressed the bytes
		return m.measure(c, message, d)
	}
	size, sample := uint64(max(encoded, 1)), &m.samples.perKiB[bits.Len(uint(encoded))]
	known := sample.Load()
	if known != 0 && rand.Uint64()%sampleBytes >= size { //nolint:gosec // a fixed period could keep missing one kind of message
		return known * size >> 10
	}
	heap := m.measure(c, message, d)
	addSample(sample, heap, size)
	return heap
}

// addSample updates and returns what messages take for each KiB. That rises at once, since too low an estimate breaks the limit.
func addSample(perKiB *atomic.Uint64, heap, size uint64) uint64 {
	factor := heap<<10/size + 1
	factor = max(factor, (7*perKiB.Load()+factor)/8)
	perKiB.Store(factor)
	return factor
}

func (m *Meter) measure(c *Codec, message any, d *session.Delivery) uint64 {
	var s scale
	if _, tree := message.(proto.Message); tree && !strings.Contains(d.Type.S, nameEnd) {
		return s.message(message)
	}
	s.seen = make(map[reference]struct{})
	heap, size := s.message(message), uint64(len(d.Payload)+plainStruct)
	proven := &m.samples.proven[min(bits.Len(uint(len(d.Payload))), len(m.samples.proven)-1)]
	if heap <= size*max(plainGrowth, 2*proven.Load()) {
		return heap
	}
	if second, err := c.Decode(d.Type.S, d.Payload, false); err == nil { // the first may have overwritten its payload
		heap = min(heap, s.message(second))
	}
	proven.Store(max(proven.Load(), heap/size))
	return heap
}

// scale adds up the memory of one message. It leaves out what unexported pointers refer to, and values with a lock, since a custom
// decoder may share those among messages.
type scale struct {
	seen map[reference]struct{} // nil if nothing can be reached twice
}

// message returns the memory of a message, less what the scale has seen before.
func (s *scale) message(message any) uint64 {
	v := reflect.ValueOf(message)
	switch {
	case v.Kind() != reflect.Pointer || v.IsNil():
		return s.object(v)
	case s.isNew(v): // the message is the node's alone, even if it has a lock
		return s.object(v.Elem())
	default:
		return 0
	}
}

// object returns the memory of a value that is allocated by itself, and of all that it refers to.
func (s *scale) object(v reflect.Value) uint64 {
	return mem.Allocated(int(v.Type().Size())) + s.behind(v, true)
}

// behind returns the memory that a value refers to.
func (s *scale) behind(v reflect.Value, public bool) (heap uint64) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() < plainStruct || s.isNew(v) { // short ones are not worth an entry
			return mem.Allocated(v.Len())
		}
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

// mapTable returns the memory of a map, without what its entries refer to.
func mapTable(v reflect.Value) uint64 {
	t, slots := v.Type(), mapGroup
	for v.Len() > mapGroup && slots/8*7 < v.Len() {
		slots *= 2
	}
	return mapHeader + mem.Allocated(min(v.Len(), 1)*slots*int(t.Key().Size()+t.Elem().Size()+1))
}

func (s *scale) entries(v reflect.Value, public bool) uint64 {
	t, heap := v.Type(), mapTable(v)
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
