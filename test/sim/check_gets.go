package main

import (
	"time"

	"railyard/wire"
)

// maxSmallGet is the size up to which a canceled get may be answered in full.
const maxSmallGet = 16 << 10

// getLog records what one end has done about gets, on the world's clock.
type getLog struct {
	failed    map[wire.OpID]time.Duration // when our get, or the vectored get of this piece, ended with an error
	confirmed map[wire.OpID]time.Duration // when we first wrote a Verdict on the peer's operation
	answered  map[wire.OpID]uint64        // the bytes that we have sent for the peer's get
}

func newGetLog() getLog {
	return getLog{failed: make(map[wire.OpID]time.Duration), confirmed: make(map[wire.OpID]time.Duration),
		answered: make(map[wire.OpID]uint64)}
}

func (k *work) noteFailedGet() {
	if k.err == nil {
		return
	}
	e := k.app.e
	e.gets.failed[k.op.ID] = e.w.now
	for _, p := range k.pieces {
		e.gets.failed[e.sent.requests[getRequest{k.region, p.Offset}]] = e.w.now
	}
}

// cancelTime bounds how long a Cancel takes without faults. It waits for a full socket and the rest of a chunk, which are passed on
// in as many rounds as the socket's size requires.
func (o *Options) cancelTime() time.Duration {
	ahead := o.MaxBuffer + max(o.Session.MaxChunk, 64<<10)
	round := 2*(o.MaxDelay+o.Jitter) + 40*o.Turn + o.RunQueue
	return time.Duration(float64(ahead)/o.MinRate*float64(time.Second)) + time.Duration(2+ahead/o.MinBuffer)*round
}

// repliesCheck verifies that the latest write has no data for a get that was canceled long enough ago (rule 17). Faults may delay
// the Cancel, but nothing may follow its Verdict.
func (c *carrier) repliesCheck() {
	e, w := c.e, c.e.w
	for _, f := range e.sent.replies {
		e.gets.answered[f.Op] += uint64(f.Size)
		if at, ok := e.gets.confirmed[f.Op]; ok && at < c.plannedAt {
			w.violate("%s still answers get %d, %s after confirming its cancellation", e, f.Op, c.plannedAt-at)
		}
		if at, ok := e.peer.gets.failed[f.Op]; ok && f.Total > maxSmallGet && w.Count.Faults == 0 && c.plannedAt-at > w.opt.cancelTime() {
			w.violate("%s still answers get %d, %s after it ended; that may last %s", e, f.Op, c.plannedAt-at, w.opt.cancelTime())
		}
	}
	for _, id := range e.sent.verdicts {
		if _, ok := e.gets.confirmed[id]; !ok {
			e.gets.confirmed[id] = w.now
		}
	}
}

// begunGetsCheck verifies that an end which is ready to say goodbye has left no reply half sent (rule 9).
func (e *End) begunGetsCheck() {
	if e.ended || e.peer == nil || e.peer.app.lateFrom == 0 || e.s.Open() {
		return
	}
	for _, k := range e.peer.app.open {
		sent := e.gets.answered[k.op.ID]
		if sent == 0 || k.canceled || k.abandoned || k.slot.revoked || e.w.Count.BadMemory > 0 {
			continue
		}
		if sent < uint64(k.n) {
			e.w.violate("%s has nothing open, but has sent only %d of the %d bytes of %s", e, sent, k.n, k.name())
		}
	}
}
