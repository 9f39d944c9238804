package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSendersPauseUntilEnoughIsSent(t *testing.T) {
	p := newPair(t, newTable())
	m := Message{Target: p.s[0].Intern("target"), Type: p.s[0].Intern("type"), Payload: make([]byte, 1<<10)}
	sent := 0
	for ; !p.s[0].Ahead(m.Target); sent++ {
		require.Less(t, sent, 2*maxUnwritten>>10)
		require.NoError(t, p.s[0].Send(p.now, &m))
	}
	assert.Greater(t, sent, maxUnwritten>>11)
	room := 0
	for i := 0; i < 100 && room == 0; i++ {
		p.move(0)
		p.s[1].Tick(p.now + time.Second)
		p.move(1)
		for _, fx := range p.s[0].Effects(nil) {
			if fx.Kind == Room {
				room++
			}
		}
	}
	assert.Equal(t, 1, room)
	assert.False(t, p.s[0].Ahead(m.Target))
}
