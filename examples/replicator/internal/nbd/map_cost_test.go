package nbd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dataThenHole is a Mapper that counts the bytes that it is asked to walk.
type dataThenHole struct{ data, walked int64 }

func (d *dataThenHole) Map(_ context.Context, _, length int64) ([]Segment, error) {
	d.walked += length
	if length <= d.data {
		return []Segment{{Length: length}}, nil
	}
	return []Segment{{Length: d.data}, {Length: length - d.data, Hole: true}}, nil
}

func TestQueryForOneSegmentCostsByItsSize(t *testing.T) {
	for _, size := range []int64{64 << 10, firstSpan, 5 << 20, 2 << 30} {
		d := &dataThenHole{data: size}
		segments, err := mapRange(t.Context(), d, request{flags: flagReqOne, length: 2 << 30})
		require.NoError(t, err)
		assert.Equal(t, Segment{Length: size}, segments[0])
		assert.Less(t, d.walked, 20*size)
	}
}
