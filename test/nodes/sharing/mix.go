package main

import (
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail/railtest"
)

const (
	// A transfer may take maxSlowdown times as long as in one queue, plus mixSlack for the round trip and the chunks in flight.
	// Messages to a single actor have nothing to gain from sharing, and may take only maxOrderedSlowdown times as long.
	maxSlowdown        = 2.1
	maxOrderedSlowdown = 1.1
	mixSlack           = 8 * time.Millisecond
	// The transfers of a mix are larger than minMixed, and its probe is smaller.
	minMixed = 64 << 10
	maxMixed = 8 << 20
)

// mix is a random series of foreground transfers. Each is of use only once all earlier ones have arrived, and is compared with a single
// queue that sends them in order. Meanwhile a small probe must pass them.
type mix struct {
	links     links
	actors    int // that receive the messages
	transfers []mixed
	ordered   bool // all are messages to one actor
	probe     kind
	probeSize int
}

// mixed is one transfer of a mix.
type mixed struct {
	kind  *kind // nil: a message to actor
	actor int
	size  int
	start time.Duration
}

func newMix(seed uint64) mix {
	r := rand.New(rand.NewPCG(seed, 1))
	kinds := foregroundKinds[:len(foregroundKinds)-1] // a stream has a window of its own, so its bytes do not join the queue at once
	m := mix{
		links:     randomLinks(r, []int{railtest.DefaultBuffer, tunedBuffer}[r.IntN(2)]),
		actors:    1 + r.IntN(8),
		ordered:   r.IntN(4) == 0,
		probe:     kinds[r.IntN(len(kinds))],
		probeSize: 1 + r.IntN(minMixed-1<<10),
	}
	if m.ordered {
		m.actors = 1
	}
	messages, pace := r.Float64(), r.Float64()*float64(r.IntN(2))/2
	largest := math.Pow(maxMixed/minMixed, 0.5+r.Float64()/2)
	start := time.Duration(0)
	for total := 0; total < bulkSize; {
		next := mixed{actor: r.IntN(m.actors), size: 1 + int(minMixed*math.Pow(largest, r.Float64())), start: start}
		if total == 0 && r.IntN(2) == 0 {
			next.size = maxMixed/2 + r.IntN(maxMixed)
		}
		if !m.ordered && r.Float64() > messages {
			next.kind = &kinds[r.IntN(len(kinds))]
		}
		if next.kind != nil && next.kind.pulled { // later transfers must not overtake its request
			start += m.links.delay + 10*time.Microsecond
		}
		m.transfers = append(m.transfers, next)
		total += next.size
		start += time.Microsecond + seconds(pace*float64(next.size)/totalRate)
	}
	return m
}

func (m mix) String() string {
	what := fmt.Sprintf("transfers with messages to %d actors", m.actors)
	if m.ordered {
		what = "messages to one actor"
	}
	return fmt.Sprintf("%s of %d bytes beside %d %s, %v", m.probe.name, m.probeSize, len(m.transfers), what, m.links)
}

func (m mix) check(t *testing.T) (measured, problem string) {
	finished, probe := m.run(t)
	slowdown, slowest := m.slowdown(finished)
	measured = fmt.Sprintf("transfer %d takes %.2f times its turn; probe %v", slowest, slowdown, probe)
	switch {
	case slowdown > maxSlowdown:
		problem = "a transfer takes more than twice as long as in one queue"
	case m.ordered && slowdown > maxOrderedSlowdown:
		problem = "a message shares the rails with later ones that must wait for it"
	case probe > m.probeShare()+longQueue:
		problem = "a small transfer waits behind the mix"
	}
	return measured, problem
}

// probeShare returns how long the probe needs at the least share that it is promised: the oldest transfer has half of its rail, and each
// power of two in size has an equal part of the rest. As in a pair, the wait behind the data in flight comes on top.
func (m mix) probeShare() time.Duration {
	sizes := make(map[int]bool)
	for _, x := range m.transfers {
		sizes[bits.Len(uint(x.size))] = true
	}
	return seconds(float64(2*len(sizes)*m.probeSize*m.links.rails) / totalRate)
}

// run returns when each transfer has finished, and the longest time that the probe took.
func (m mix) run(t *testing.T) (finished []time.Duration, probe time.Duration) {
	s := newSite(t, m.links)
	defer s.stop()
	// The session measures its rails, and the window grows. A message that has to wait for credit joins the queue later.
	require.NoError(t, openActor(s)(bulkSize))
	small := m.probe.open(s, m.probeSize)
	transfers := m.open(s)
	finished = make([]time.Duration, len(transfers))
	began := time.Now()
	for i, once := range transfers {
		s.workers.Go(func() {
			time.Sleep(m.transfers[i].start)
			assert.NoError(t, once())
			finished[i] = time.Since(began)
		})
	}
	time.Sleep(20 * time.Millisecond)
	_, probe = s.time(small)
	s.workers.Wait()
	return finished, probe
}

func (m mix) open(s *site) (transfers []transfer) {
	actors := make([]func(size int) error, m.actors)
	for i := range actors {
		actors[i] = openActor(s)
	}
	for _, x := range m.transfers {
		if x.kind == nil {
			transfers = append(transfers, func() error { return actors[x.actor](x.size) })
		} else {
			transfers = append(transfers, x.kind.open(s, x.size))
		}
	}
	return transfers
}

// slowdown returns the largest ratio of a transfer's time, less mixSlack, to its time in one queue, and which transfer has it.
func (m mix) slowdown(finished []time.Duration) (worst float64, slowest int) {
	var turn, usable time.Duration
	for i, x := range m.transfers {
		turn = max(turn, x.start) + seconds(float64(x.size)/totalRate)
		usable = max(usable, finished[i])
		if ratio := float64(usable-x.start-mixSlack) / float64(turn-x.start); ratio > worst {
			worst, slowest = ratio, i
		}
	}
	return worst, slowest
}
