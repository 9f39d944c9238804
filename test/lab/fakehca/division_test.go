//go:build fakehca

package fakehca

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

// Both nodes use the same devices, since there are only eight. On a busy machine, the rails' measured rates differ for a while, so the
// test waits for a run of even puts.
func TestALonePutIsDividedEvenlyAmongDevices(t *testing.T) {
	const size, inARow = 1 << 20, 10
	for _, count := range []int{4, 8} {
		t.Run(fmt.Sprint(count, " devices"), func(t *testing.T) {
			var rails []rail.Binding
			for d := range device(count) {
				d.set(t, "packet_us", 200) // otherwise the CPU is the limit, and the device whose thread runs first does most
				rails = append(rails, d.rail())
			}
			p := connectRails(t, steady, rails, rails)
			key, data := p.b.register(t, make([]byte, size), rma.RemoteWrite).Key(), filled(size, 1)
			even := 0
			eventually(t, "each device writes its part of each put", func() bool {
				parts := p.writtenByDevices(key, data, count)
				even++
				if part := int64(size / count); slices.Min(parts) < part/2 || slices.Max(parts) > part*5/4 {
					even = 0
				}
				return even == inARow
			})
		})
	}
}

// writtenByDevices makes one put, and returns the bytes that each of the first devices has received by RDMA writes.
func (p *pair) writtenByDevices(key rma.Key, data []byte, count int) (parts []int64) {
	var counters []func() int64
	for d := range device(count) {
		counters = append(counters, d.since("written_bytes"))
	}
	require.NoError(p.t, p.Put(deadline(p.t), key, 0, data))
	for _, written := range counters {
		parts = append(parts, written())
	}
	return parts
}
