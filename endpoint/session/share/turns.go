package share

import "sync/atomic"

// turnCount is a multiple of the usual numbers of NICs.
const turnCount = 48

// Turns numbers a node's busy sessions, so that they can be dealt over its NICs. It takes no lock.
type Turns struct {
	holders [turnCount]atomic.Int32
	held    atomic.Int32 // their sum
}

// Held returns the number of busy sessions.
func (t *Turns) Held() int { return int(t.held.Load()) }

// Take returns the lowest of the turns that have the fewest holders. A session that is alone gets 0.
func (t *Turns) Take() int {
	for {
		turn, fewest := 0, t.holders[0].Load()
		for i := range t.holders {
			if n := t.holders[i].Load(); n < fewest {
				turn, fewest = i, n
			}
		}
		if t.holders[turn].CompareAndSwap(fewest, fewest+1) {
			t.held.Add(1)
			return turn
		}
	}
}

// Release undoes Take.
func (t *Turns) Release(turn int) {
	t.holders[turn].Add(-1)
	t.held.Add(-1)
}
