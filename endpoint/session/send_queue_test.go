package session

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fullSocket makes the pair's writes take 8 KiB each.
func fullSocket(p *pair) { p.cut = func(n int) int { return min(n, 8<<10) } }

// exchange makes one write at each side.
func (p *pair) exchange() {
	p.oneWay(0)
	p.oneWay(1)
	p.carryOut(0)
}

func TestOperationsKeepTheirOrderWhenTheSocketIsFull(t *testing.T) {
	t.Run("puts", func(t *testing.T) { checkOrderOnFullSocket(t, Put) })
	t.Run("gets", func(t *testing.T) { checkOrderOnFullSocket(t, Get) })
}

func checkOrderOnFullSocket(t *testing.T, kind OpKind) {
	for _, size := range []int{inlineOp, 40 << 10, 200 << 10} {
		p, region := newPairWithRegion(t, size, Terms{})
		fullSocket(p)
		var ops []*Op
		for range 20 {
			ops = append(ops, p.startOn(region, kind, size))
		}
		for p.done < len(ops) {
			p.exchange()
			for i, o := range ops {
				require.Equal(t, i < p.done, o.done(), "operation %d of %d bytes, when %d have ended", i, size, p.done)
			}
		}
	}
}

func TestMessagesAndOperationsShareAFullSocket(t *testing.T) {
	const total = 4 << 20
	for _, size := range []int{smallOp, inlineOp, 256 << 10} {
		p, region := newPairWithRegion(t, size, Terms{})
		fullSocket(p)
		message := Message{Target: &Name{S: "sink"}, Type: &Name{S: "bytes"}, Payload: make([]byte, 8<<10)}
		for range total / len(message.Payload) {
			require.NoError(t, p.s[0].Send(p.now, &message))
		}
		for range total / size {
			p.startOn(region, Put, size)
		}
		for p.g[0].lane.BytesOut < total {
			p.exchange()
		}
		assert.InDelta(t, total/2, p.done*size, total/8, "bytes of puts of %d bytes", size)
	}
}

func TestPushFrontUndoesPop(t *testing.T) {
	var f fifo[int]
	var want []int
	for i := range 1000 {
		f.push(i)
		want = append(want, i)
	}
	for _, n := range []int{1, 300, 700, 1000} { // the larger ones make the queue move its elements
		for range n {
			f.drop()
		}
		for i := n - 1; i >= 0; i-- {
			f.pushFront(i)
		}
		require.Equal(t, want, f.all())
	}
}
