package session

import (
	"time"

	"railyard/rma"
	"railyard/wire"
)

// With Terms.Unlocked, the parser pauses before work that needs no shared state, and the reader does it without the lock:
//
//	Got; while Paused { unlock; Work; lock; Resume }
//
// The read bracket stays open, so a cancel or a fence waits for Work as it does for a read call.

// pause is the work that the parser has stopped for.
//
// Invariant: task changes only under the lock. The other fields are the reader's.
type pause struct {
	task     task
	plan     rma.Scatter // of taskCopy
	bytes    int         // that Work has taken from the buffer
	frames   int         // puts that it has stored, or messages that it has decoded
	inline   bool        // one of the messages has a name that was not looked up
	verified int         // frames at the front of the buffer whose checksums are correct
	stuck    bool        // Work could do nothing with the next frame, so it is parsed under the lock
}

type task uint8

const (
	taskNone   task = iota
	taskCopy        // copy buffered payloads to their destinations
	taskVerify      // check the checksums of whole frames
	taskStore       // parse and apply a run of small puts
	taskDecode      // parse a run of messages
)

// Paused reports whether Got or Resume has stopped early. The reader then calls Work and Resume. It needs no lock.
func (g *Generation) Paused() bool { return g.rx.pause.task != taskNone }

// pauseToLand pauses for the current payload, of which n bytes are buffered, and for those of its group.
func (g *Generation) pauseToLand(n int) bool {
	l, p := &g.rx.land, &g.rx.pause
	if !g.unlocked || n <= smallOp || g.destination(l) == nil {
		return false
	}
	p.task, p.plan = taskCopy, rma.Scatter{First: l.dst[:n], Region: l.region, Landed: l.landed}
	if n == l.left {
		g.planGroup(&p.plan, n)
	}
	return true
}

// pauseBefore pauses for the frame at the front of the buffer and those that follow, if that is worthwhile.
func (g *Generation) pauseBefore(h wire.Header) bool {
	switch p := &g.rx.pause; {
	case p.stuck:
		p.stuck = false
	case !g.unlocked || g.rx.w-g.rx.r <= lockedCopy:
	case g.sums && p.verified == 0:
		if g.buffered(h) {
			p.task = taskVerify
		}
	case isPlainPut(h) && len(g.s.target.tombs) == 0:
		p.task = taskStore
	}
	return g.Paused()
}

// Work does what the parser has paused for. The reader calls it without the lock.
func (g *Generation) Work() {
	p, b := &g.rx.pause, g.rx.buf[g.rx.r:g.rx.w]
	switch p.task {
	case taskCopy:
		if p.plan.Acquire() {
			defer p.plan.Release()
			p.bytes = p.plan.Spread(b)
			p.plan.Tally(p.bytes)
		}
	case taskVerify:
		p.verified = g.countVerified(b)
		p.stuck = p.verified == 0
	case taskStore:
		g.storeRun(b)
		p.stuck = p.frames == 0
	case taskDecode:
		g.decodeRun(b[:min(len(b), g.rx.batch)])
	case taskNone:
	}
}

// countVerified returns how many frames at the front of b are whole and have correct checksums.
func (g *Generation) countVerified(b []byte) (n int) {
	for ; len(b) >= wire.SummedHeader; n++ {
		want, err := wire.CheckHead(b)
		if err != nil {
			break
		}
		h, err := wire.ParseHeader(b)
		b = b[wire.SummedHeader:]
		if err != nil || !g.buffered(h) || len(b) < int(h.Body) || g.checkBody(h.Kind, want, b[:h.Body]) != nil {
			break
		}
		b = b[h.Body:]
	}
	return n
}

// storeRun applies the plain puts at the front of b.
func (g *Generation) storeRun(b []byte) {
	defer g.rx.endRun()
	for p := &g.rx.pause; len(b) >= g.head() && (!g.sums || p.verified > 0); {
		h, err := wire.ParseHeader(b)
		if err != nil {
			return
		}
		puts := g.store(h, b[:wire.HeaderSize], b[g.head():])
		if puts == 0 {
			return
		}
		size := g.head() + int(h.Body)
		p.frames, p.bytes, p.verified, b = p.frames+puts, p.bytes+size, max(p.verified-1, 0), b[size:]
	}
}

// Resume accounts for what Work has done and goes on parsing. Its results are those of Got.
func (g *Generation) Resume(now time.Duration) ([]Delivery, error) {
	g.s.now = now
	p := g.rx.pause
	g.rx.pause = pause{verified: p.verified, stuck: p.stuck}
	var err error
	switch {
	case p.task == taskCopy:
		err = g.resumeLanding(&p.plan, p.bytes)
	case p.task == taskDecode:
		err = g.admitRun(&p)
	case p.frames > 0:
		g.stored(p.frames, p.bytes)
	}
	return g.proceed(err)
}

func (g *Generation) resumeLanding(plan *rma.Scatter, n int) error {
	g.unpinLandings()
	if plan.Faulted {
		g.rx.land.fault(g.s)
	}
	g.rx.r += n
	if err := g.take(n, plan); err != nil || g.rx.land.left == 0 || g.s.closed != nil {
		return err
	}
	return g.takeBuffered()
}
