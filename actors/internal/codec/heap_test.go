package codec

import (
	"bytes"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
)

// decoder is a serializer that can only decode.
type decoder func(payload []byte) any

func (decoder) Name() string                                   { return "test" }
func (decoder) TypeName(any) string                            { return "" }
func (decoder) Encode(any) ([]byte, error)                     { return nil, ErrNotProtobuf }
func (d decoder) Decode(_ string, payload []byte) (any, error) { return d(payload), nil }

func heapOf(t *testing.T, encoded int, decode decoder) uint64 {
	c := New(actor.NewActorSystem(), []Serializer{decode}, nil)
	d := &session.Delivery{Type: session.Inline("test:type"), Payload: make([]byte, encoded), Owned: true}
	message, err := c.Decode(d.Type.S, d.Payload, d.Owned)
	require.NoError(t, err)
	return new(Meter).Heap(c, message, d)
}

func TestPartsOfOnePayloadAreNotEachChargedForTheRest(t *testing.T) {
	const size = 1 << 20
	heap := heapOf(t, size, func(payload []byte) any {
		var records [][]byte
		for rest := payload; len(rest) > 0; rest = rest[128:] {
			records = append(records, rest[:128])
		}
		return records
	})
	assert.Greater(t, heap, uint64(size))
	assert.Less(t, heap, uint64(3*size))
}

func TestDecompressedBytesAreCharged(t *testing.T) {
	assert.InDelta(t, 1<<20, heapOf(t, 1000, func([]byte) any { return bytes.Repeat([]byte{1}, 1<<20) }), 100)
}

func TestOnlyWhatADecoderAllocatesIsCharged(t *testing.T) {
	type model struct{ Weights []float32 }
	type job struct {
		Model    *model
		Template string
		Names    map[int]bool
		Own      []byte
	}
	loaded := job{Model: &model{make([]float32, 1<<20)}, Template: strings.Repeat("x", 1<<20), Names: make(map[int]bool)}
	for i := range 100_000 {
		loaded.Names[i] = true
	}
	for _, encoded := range []int{30, 100 << 10} {
		assert.InDelta(t, 64<<10, heapOf(t, encoded, func([]byte) any {
			j := loaded
			j.Own = make([]byte, 64<<10)
			return j
		}), 1000)
		assert.Less(t, heapOf(t, encoded, func([]byte) any { return loaded.Model }), uint64(1000))
	}
}

func TestDecoderThatOnlyAllocatesRarelyRunsTwice(t *testing.T) {
	type inflated []byte
	const messages = 20
	runs := 0
	for range messages {
		assert.InDelta(t, 4<<20, heapOf(t, 20<<10, func([]byte) any { runs++; return make(inflated, 4<<20) }), 100)
	}
	assert.LessOrEqual(t, runs, messages+1)
}
