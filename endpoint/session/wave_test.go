package session

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rma"
	"railyard/wire"
)

func TestWaveIsReachedWhenEarlierOnesAreEmpty(t *testing.T) {
	var w waves
	require.True(t, w.reached(w.split()), "nothing was sent")
	a := w.join()
	first := w.split()
	require.False(t, w.reached(first))
	require.Equal(t, first, w.split(), "nothing was sent between")
	b := w.join()
	second := w.split()
	require.False(t, w.leave(b, 1), "one before it is in flight")
	require.False(t, w.reached(first))
	require.True(t, w.leave(a, 1))
	require.True(t, w.reached(first))
	require.True(t, w.reached(second), "the message in between has already completed")
	require.Equal(t, 1, w.open.len())
}

// A flush may go on exactly when all messages before it have completed, in whatever order they do.
func TestWavesAllowAnyOrderOfCompletion(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var w waves
		type turn struct {
			wave uint64
			sent int
		}
		var under []int // messages by their number
		var wave []uint64
		var turns []turn
		for len(wave) < 100 || len(under) > 0 {
			switch {
			case len(wave) < 100 && r.IntN(3) > 0:
				under = append(under, len(wave))
				wave = append(wave, w.join())
			case len(under) > 0 && r.IntN(2) > 0:
				k := r.IntN(len(under))
				w.leave(wave[under[k]], 1)
				under = slices.Delete(under, k, k+1)
			case len(turns) < 50:
				turns = append(turns, turn{w.split(), len(wave)})
			}
			require.LessOrEqual(t, w.open.len(), len(turns)+1)
			require.True(t, len(under) == 0 || *w.open.front() > 0)
			for _, x := range turns {
				open := slices.ContainsFunc(under, func(n int) bool { return n < x.sent })
				require.Equal(t, !open, w.reached(x.wave))
			}
		}
	}
}

func TestFlushWaitsForEarlierMessages(t *testing.T) {
	for name, size := range map[string]int{"small": 10, "large": 3 * wire.MaxInline} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, newTable())
			s := p.s[0]
			send := func() {
				require.NoError(t, s.Send(p.now, &Message{Target: s.Intern("t"), Type: s.Intern("k"), Payload: make([]byte, size)}))
			}
			send()
			flush := &Op{Kind: Flush}
			s.Start(p.now, flush)
			send()
			require.False(t, flush.done())
			p.settle()
			p.now += time.Second
			p.s[1].Tick(p.now)
			p.settle()
			require.True(t, flush.done())
			require.NoError(t, flush.err())
			s.Start(p.now, &Op{Kind: Flush})
			require.Zero(t, s.OpenOps(), "nothing is in flight")
		})
	}
}

// A canceled flush leaves its wave behind while an earlier message is unacknowledged. Repeating that must hit a limit.
func TestWavesAreBounded(t *testing.T) {
	p := newPair(t, newTable())
	s := p.s[0]
	s.cfg.MaxOpen = 10
	for range 100 {
		require.NoError(t, s.Send(p.now, &Message{Target: s.Intern("t"), Type: s.Intern("k")}))
		flush := &Op{Kind: Flush}
		s.Start(p.now, flush)
		s.Cancel(p.now, flush)
		require.True(t, flush.done())
	}
	require.Equal(t, 11, s.waves.open.len())
	refused := &Op{Kind: Flush}
	s.Start(p.now, refused)
	require.ErrorIs(t, refused.err(), rma.ErrWindowFull)
}

func TestDroppedMessageDoesNotBlockFlush(t *testing.T) {
	for name, large := range map[string]bool{"small": false, "large": true} {
		t.Run(name, func(t *testing.T) {
			s := newPair(t, newTable()).s[0]
			q := ownMessage{target: s.Intern("t"), typ: s.Intern("k"), wave: s.waves.join()}
			if large {
				q.payload = make([]byte, 1<<20)
				s.ops.addInternal(newLargeOp(0, 7, &q, false))
				s.pacer.addLarge(q.target, q.large.size())
			}
			flush := &Op{Kind: Flush}
			s.Start(0, flush)
			require.False(t, flush.done())
			s.channels.giveUp(&q, ErrProtocol)
			require.True(t, flush.done())
			require.False(t, s.Open(), "the message is no longer open")
		})
	}
}
