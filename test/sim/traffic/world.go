package traffic

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"railyard/internal/support/events"
)

const ms = time.Millisecond

// settleWithin is how long a world may take to deliver or report everything, once senders and faults have stopped.
const settleWithin = 60 * time.Second

// never is the limit of a send without a deadline. It outlasts every world.
const never = time.Hour

// world is one run.
type world struct {
	rng     *rand.Rand
	profile *profile
	log     io.Writer

	now    time.Duration
	events events.Queue[func()]
	calm   bool // senders and faults have stopped, and stuck actors work again

	window  uint64 // of every node
	hosts   []*host
	touched []*endpoint // those whose sessions may have effects or bytes to write
	// floatingOwner is the host that has floatingAddress, or nil.
	floatingOwner *host

	records   []*record // by id
	violation *violation
	totals    totals
}

// totals counts what happened, so that a test can tell whether the worlds reach the interesting cases.
type totals struct {
	Arrived, Refused, Unsent, Unknown         int
	Held, Waited, Released, Notified, Flushed int
	Shutdowns, Crashes, Breaks                int
	Paused, Stalls, Shrunk, Moves, Freezes    int
	LeftEncoded, Checkpoints                  int
	Outwaited, GaveUp                         int // sends without a deadline that succeeded after 5 s or more, and that failed
}

func (t *totals) add(o totals) {
	*t = totals{
		t.Arrived + o.Arrived, t.Refused + o.Refused, t.Unsent + o.Unsent, t.Unknown + o.Unknown,
		t.Held + o.Held, t.Waited + o.Waited, t.Released + o.Released, t.Notified + o.Notified, t.Flushed + o.Flushed,
		t.Shutdowns + o.Shutdowns, t.Crashes + o.Crashes, t.Breaks + o.Breaks,
		t.Paused + o.Paused, t.Stalls + o.Stalls, t.Shrunk + o.Shrunk, t.Moves + o.Moves, t.Freezes + o.Freezes,
		t.LeftEncoded + o.LeftEncoded, t.Checkpoints + o.Checkpoints, t.Outwaited + o.Outwaited, t.GaveUp + o.GaveUp,
	}
}

func newWorld(seed uint64, p *profile, log io.Writer) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), profile: p, log: log, now: time.Second}
	if p == nil {
		w.profile = &profiles[seed%uint64(len(profiles))]
	}
	w.window = uint64(256+w.rng.IntN(256)) << 10
	for i := range 3 + w.rng.IntN(3) {
		w.hosts = append(w.hosts, newHost(w, i))
	}
	return w
}

// run plays the world to its end, and returns the first violation or nil.
func (w *world) run() *violation {
	w.profile.start(w)
	w.after(w.profile.duration, func() { w.calm = true })
	limit := w.now + w.profile.duration + settleWithin
	for at, do := range w.events.Until(limit - 1) {
		w.now = at
		do()
		if w.propagate(); w.violation != nil {
			break
		}
	}
	w.checkSettled()
	return w.violation
}

// propagate does what production does when it releases a lock: it carries out the sessions' effects, and wakes those who wait for a lobby.
func (w *world) propagate() {
	for len(w.touched) > 0 {
		e := w.touched[0]
		w.touched = w.touched[1:]
		e.pump()
	}
	for _, h := range w.hosts {
		if h.node != nil {
			h.node.announce()
		}
	}
}

func (w *world) after(d time.Duration, do func()) { w.events.Push(w.now+max(d, 0), do) }

// between returns a random duration from lo up to hi.
func (w *world) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(w.rng.Int64N(int64(hi-lo)+1))
}

func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

func pick[T any](w *world, from ...T) T { return from[w.rng.IntN(len(from))] }

func (w *world) tracef(format string, args ...any) {
	if w.log != nil {
		fmt.Fprintf(w.log, "%12s %s\n", w.now, fmt.Sprintf(format, args...))
	}
}

// once returns a function that calls f the first time only. It stands for a select on several channels.
func once(f func()) func() {
	called := false
	return func() {
		if !called {
			called = true
			f()
		}
	}
}
