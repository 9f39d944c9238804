package codec

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPartsOfOnePayloadAreNotEachChargedForTheRest(t *testing.T) {
	payload := make([]byte, 1<<20)
	var records [][]byte
	for rest := payload; len(rest) > 0; rest = rest[128:] {
		records = append(records, rest[:128])
	}
	heap := new(Meter).Heap(records, len(payload))
	assert.Greater(t, heap, uint64(len(payload)))
	assert.Less(t, heap, uint64(3*len(payload)))
}

func TestDecompressedBytesAreCharged(t *testing.T) {
	assert.EqualValues(t, 1<<20, new(Meter).Heap(bytes.Repeat([]byte{1}, 1<<20), 1000))
}
