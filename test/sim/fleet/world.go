package fleet

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/support/events"
)

// world is one run: the clock, the source of all randomness, and the nodes.
type world struct {
	// unplugging is a drained NIC that must carry no data, not even as a last resort.
	unplugging *nic
	// drainedInCalm is the NIC that is drained while nothing else is wrong.
	drainedInCalm *nic

	rng   *rand.Rand
	now   time.Duration
	queue events.Queue[func()]

	nodes []*node
	// routed says that NICs in different subnets reach each other. Otherwise only those in the same subnet do.
	routed bool
	// latency is the typical one-way delay, and loss the probability that a packet needs a retransmission.
	latency time.Duration
	loss    float64
	// quiet stops the applications' traffic.
	quiet    bool
	sessions int // the number of the latest session
	buffers  readBuffers

	violation *violation
	tally     tally
	trace     io.Writer // nil unless the run is traced
}

// violation is the first failure that a checker has found.
type violation struct {
	at            time.Duration
	checker, text string
}

// tally counts what has happened, to show that the runs reach the cases that the checkers are about.
type tally map[string]int

func (t tally) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(t)) {
		fmt.Fprintf(&b, "%9d  %s\n", t[name], name)
	}
	return b.String()
}

func newWorld(seed uint64, t tally) *world {
	return &world{rng: rand.New(rand.NewPCG(seed, 0)), now: time.Second, tally: t}
}

func (w *world) fail(checker, format string, args ...any) {
	if w.violation == nil {
		w.violation = &violation{at: w.now, checker: checker, text: fmt.Sprintf(format, args...)}
	}
}

func (w *world) logf(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%10.6f  %s\n", w.now.Seconds(), fmt.Sprintf(format, args...))
	}
}

// note counts and traces something that has happened.
func (w *world) note(what string, who fmt.Stringer) {
	w.tally[what]++
	w.logf("%s: %s", who, what)
}

func (w *world) chance(p float64) bool { return w.rng.Float64() < p }

func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rng.Int64N(int64(high-low)+1))
}

func pick[T any](w *world, list []T) T { return list[w.rng.IntN(len(list))] }

// after schedules f. Calls that are due at the same time run in the order in which they were scheduled.
func (w *world) after(d time.Duration, f func()) { w.queue.Push(w.now+max(d, 0), f) }

// pass runs the world for some time, or until a checker fails.
func (w *world) pass(d time.Duration) {
	until := w.now + d
	for at, f := range w.queue.Until(until) {
		if w.violation != nil {
			break
		}
		w.now = at
		f()
	}
	w.now = until
}

// await runs the world until problem returns nil, and fails if that takes longer than limit.
func (w *world) await(checker string, limit time.Duration, problem func() error) {
	for until := w.now + limit; w.violation == nil; w.pass(100 * time.Millisecond) {
		err := problem()
		if err == nil {
			return
		}
		if w.now >= until {
			w.fail(checker, "after %s: %v", limit, err)
		}
	}
}

// readBuffers lets all sessions share their large read buffers.
type readBuffers struct{ free []any }

func (p *readBuffers) Put(b any) { p.free = append(p.free, b) }

func (p *readBuffers) Get() any {
	if len(p.free) == 0 {
		return new(session.ReadBuffer)
	}
	b := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	return b
}
