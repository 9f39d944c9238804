package endpoint

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
)

// Sizes of the storm.
const (
	stormRound = 32
	// stormWatch is how long the test watches for late writes after a round's last cancel or revoke.
	stormWatch = 2 * time.Second
	// stormLimit is when a round aborts its remaining puts, even if they have not progressed as far as planned.
	stormLimit = 20 * time.Second
	// stormRate is each rail's rate in bytes per second. It is low enough for a put to be aborted halfway.
	stormRate = 192 << 20
)

// storm cancels or revokes many large puts in flight, and reuses their memory at once.
type storm struct {
	t   testing.TB
	bd  *bed
	rnd *rand.Rand
	// The source and target memory of each put in a round. All rounds share it.
	source, target [stormRound][]byte
	size           int
	number         uint64

	mu                   sync.Mutex
	none, partial, whole int
	canceled, revoked    int
}

// stormPut is one put of a round.
type stormPut struct {
	source, target []byte
	region         *rma.Region
	op             *rma.Op
	word           uint64 // the seed of its payload
	revoke         bool
	after          int // how many of the peeks samples must have landed before it is aborted
	reused         [peeks]bool
}

// A put that is canceled or revoked in flight never writes to memory that has been reused, breaks no rail or endpoint, and does not
// disturb other traffic. With RDMA, a revoke does cost connections: see TestAbortedRDMAWriteSparesReusedMemory.
func TestStormOfCancelsAndRevokesSparesReusedMemory(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	allStreams(t, func(t *testing.T, kind string) {
		rnd := seeded(t)
		bd := newBed(t, kind, bedSpec{rails: 2, both: func(c *Config) {
			// No rail may fail in this test.
			c.Health = patientHealth
		}})
		for _, c := range bd.cables {
			c.Slow(forth, stormRate)
		}
		s := &storm{t: t, bd: bd, rnd: rnd, size: 4 << 20}
		all := sized(stormRound, 1000)
		if raced.On && !full { // allocating is very slow under the race detector
			s.size = 1 << 20
		}
		for i := range stormRound {
			s.source[i], s.target[i] = make([]byte, s.size), make([]byte, s.size)
			fill(s.target[i], 1)
		}
		generations := bd.generations()
		// These are small enough to overtake the large puts.
		small := startPuts(t, bd.ab, bd.b, putSpec{workers: 2, largest: 2 << 10, pause: time.Millisecond, seed: rnd.Uint64()})
		there := startTalk(t, bd.a, bd.b, talkSpec{targets: 2, pause: time.Millisecond, large: 64 << 10, seed: rnd.Uint64()})
		back := startTalk(t, bd.b, bd.a, talkSpec{targets: 2, pause: time.Millisecond, large: 64 << 10, seed: rnd.Uint64()})

		// On a busy machine more puts finish before they are aborted, so more rounds are needed.
		inPart := all * 30 / 100
		for done := 0; done < max(5*all, 500) && (done < all || s.partial < inPart); {
			n := min(max(all-done, inPart-s.partial), stormRound)
			s.round(n)
			done += n
			if t.Failed() {
				return
			}
		}
		t.Logf("taken back: %d by cancel, %d by revoke; landed: %d not at all, %d in part, %d whole; %d small puts, %d messages",
			s.canceled, s.revoked, s.none, s.partial, s.whole, small.finish(), there.total())
		there.finish()
		back.finish()
		require.GreaterOrEqual(t, s.partial, inPart, "puts that were taken back in their middle")
		require.Equal(t, generations, bd.generations(), "generations of the rails")
		require.Empty(t, bd.a.events.of(rail.RailDown))
		bd.nobodyDown()
	})
}

func (s *storm) round(n int) {
	victims := make([]*stormPut, n)
	for i := range victims {
		s.number++
		v := &stormPut{source: s.source[i], target: s.target[i], revoke: s.rnd.IntN(2) == 0,
			word: hash(fmt.Sprint("victim", s.number)), after: 1 + s.rnd.IntN(peeks*9/10)}
		fill(v.source, v.word)
		region, err := s.bd.b.Regions().Register(v.target, rma.RemoteWrite)
		require.NoError(s.t, err)
		v.region = region
		victims[i] = v
	}
	for _, v := range victims {
		v.op = s.bd.ab.StartPut(v.region.Key(), 0, v.source)
	}
	var work sync.WaitGroup
	waiting := append([]*stormPut(nil), victims...)
	for end := time.Now().Add(stormLimit); len(waiting) > 0; time.Sleep(100 * time.Microsecond) {
		late := time.Now().After(end)
		waiting = slices.DeleteFunc(waiting, func(v *stormPut) bool {
			due := late || v.op.Finished() || v.peek() >= v.after
			if due {
				work.Go(func() { s.abort(v) })
			}
			return due
		})
	}
	work.Wait()
	time.Sleep(stormWatch)
	for i, v := range victims {
		if at := firstMismatch(v.target, ^v.word); at >= 0 {
			s.t.Errorf("put %d of the round (revoked: %v): byte %d landed after it was taken back", i, v.revoke, at)
		}
		require.NoError(s.t, v.region.Revoke())
	}
}

// peeks is the number of places at which a put's target is sampled to see how far it has progressed.
const peeks = 64

// peek counts the sampled places that have landed. It deliberately reads memory that is being written, since a wrong answer only shifts
// the moment of the abort.
//
//go:norace
func (v *stormPut) peek() int {
	n := 0
	for k := range peeks {
		i := k * (len(v.target) / peeks)
		if *(*uint64)(unsafe.Pointer(&v.target[i])) == v.word+uint64(i) {
			n++
		}
	}
	return n
}

// abort cancels or revokes a put, and overwrites the memory at both ends as soon as it is released.
func (s *storm) abort(v *stormPut) {
	ctx, done := context.WithTimeout(context.Background(), patience)
	defer done()
	if v.revoke {
		if err := v.region.Revoke(); err != nil {
			s.t.Error(err)
		}
		v.reuse()
		s.count(v)
		fill(v.target, ^v.word)
		if err := v.op.Wait(ctx); err != nil && outcome(s.t, err) != "revoked" {
			s.t.Errorf("a revoked put ended with %v", err)
		}
		fill(v.source, ^v.word<<1)
		return
	}
	if err := v.op.Cancel(ctx); err != nil {
		s.t.Errorf("cancel: %v", err)
	}
	fill(v.source, ^v.word<<1)
	v.reuse()
	s.count(v)
	if err := v.op.Err(); err != nil && outcome(s.t, err) != "canceled" {
		s.t.Errorf("a canceled put ended with %v", err)
	}
	fill(v.target, ^v.word)
}

// reuse overwrites the places where a chunk was landing, so that a write that is still in progress would show.
func (v *stormPut) reuse() {
	piece := len(v.target) / peeks
	var landed [peeks]bool
	for k := range landed {
		i := k * piece
		landed[k] = binary.LittleEndian.Uint64(v.target[i:]) == v.word+uint64(i)
	}
	for k := range landed {
		if landed[k] && (k+1 == peeks || !landed[k+1]) {
			v.reused[k] = true
			for i := k*piece + 8; i < (k+1)*piece; i += 8 {
				binary.LittleEndian.PutUint64(v.target[i:], ^v.word+uint64(i))
			}
		}
	}
}

// matching returns how many bytes have fill's pattern. The race detector checks the fill that follows instead, which is much faster.
//
//go:norace
func matching(b []byte, word uint64) (n int) {
	for i := 0; i < len(b); i += 8 {
		if binary.LittleEndian.Uint64(b[i:]) == word+uint64(i) {
			n += 8
		}
	}
	return n
}

// count records how much of the put had landed.
func (s *storm) count(v *stormPut) {
	landed, piece := 0, len(v.target)/peeks
	for k, reused := range v.reused {
		b := v.target[k*piece : (k+1)*piece]
		if reused {
			landed, b = landed+piece-8, b[:8]
		}
		landed += matching(b, v.word+uint64(k*piece))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case landed == 0:
		s.none++
	case landed == len(v.target):
		s.whole++
	default:
		s.partial++
	}
	if v.revoke {
		s.revoked++
	} else {
		s.canceled++
	}
	if v.op.Finished() && v.op.Err() == nil && landed != len(v.target) {
		s.t.Errorf("a put that went well has only %d of %d bytes in place", landed, len(v.target))
	}
}
