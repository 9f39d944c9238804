//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"cmp"
	"errors"
	"runtime/debug"
	"slices"

	"railyard/internal/base/mem"
	"railyard/rail"
	"railyard/rma"
)

// errNothingFilled is a bug in the link: Fill returned true with an empty plan.
var errNothingFilled = errors.New("verbs: link returned an empty write")

// writeLoop is the writer goroutine.
func (c *Conn) writeLoop() {
	defer c.works.Done()
	for {
		select {
		case <-c.stop:
			return
		case <-c.kick:
			c.write()
		case <-c.out.test.wanted:
			c.beginTest()
		}
	}
}

// WriteNow implements rail.Conn. Once the connection has failed it does nothing, and the token stays with the caller.
func (c *Conn) WriteNow() {
	if c.postsMayWait.Load() { // the caller may be another rail's reader
		c.Kick()
		return
	}
	c.write()
}

func (c *Conn) write() {
	c.writing.Lock()
	defer c.writing.Unlock()
	defer c.recoverWrite()
	for c.state.Load() == running {
		if !c.link.Fill(&c.plan) || !c.writeOnce() {
			return
		}
	}
}

// writeOnce posts the plan and calls Wrote. It reports false if the connection has failed, or lacks slots or credit; the reader then
// wakes the writer.
func (c *Conn) writeOnce() bool {
	size := c.plan.Size()
	n, need, failed := c.writePlan()
	c.plan.Release()
	err := c.link.Wrote(&c.plan, n)
	c.plan.Reset()
	switch {
	case err != nil:
		c.fail(true, err)
	case size == 0:
		c.fail(true, errNothingFilled)
	case failed != nil:
		c.fail(false, failed)
	case need > 0:
		return !c.out.await(need)
	default:
		return true
	}
	return false
}

// writePlan posts the first n bytes of the plan with their places, as far as slots and credit allow. need is how many slots the next
// send waits for. It stops before memory that faults.
func (c *Conn) writePlan() (n, need int, err error) {
	c.plan.Acquire()
	offers, copied := c.offers()
	w := planWriter{c: c, src: source{bufs: c.plan.Bufs}, places: c.plan.Places, offers: offers}
	for w.n < c.plan.Size() && need == 0 && err == nil {
		need, err = w.next()
	}
	c.countAnswers(copied, w.n)
	if w.offered > 0 {
		c.kind.counters.inPlace.Add(uint64(w.offered))
	}
	c.kind.counters.stream.Add(uint64(w.n - w.offered))
	if errors.Is(err, rma.ErrFault) {
		c.plan.FindFaults(w.n, slotSize)
		err = nil
	}
	return w.n, need, err
}

// planWriter cuts one plan into work requests.
type planWriter struct {
	c       *Conn
	src     source
	places  []rma.Place // not posted yet
	offers  []offered   // likewise
	n       int         // bytes of the plan that are posted
	offered int         // how many of them as offers
}

// next posts one send, preceded by the places whose frames begin in it. If it cannot post all that it might, it returns how many
// slots it needs to go on.
func (w *planWriter) next() (need int, err error) {
	out := &w.c.out
	room := out.room()
	if room == 0 {
		return 1, nil
	}
	end := min(w.n+slotSize-headerSize, w.c.plan.Size())
	if len(w.offers) > 0 {
		end = min(w.n+slotSize-headerSize-offerSize, w.offers[0].at)
	}
	slot := out.take()
	b := out.buf[out.at(slot)+headerSize:]
	if !mem.Try(func() { w.src.copy(b[:end-w.n]) }) {
		out.untake(slot)
		return 0, rma.ErrFault
	}
	end, need, err = w.postPlaces(end, room-1)
	if err != nil && !errors.Is(err, rma.ErrFault) {
		w.n = end + 1 // the place counts as begun: a part of it may land
		return 0, err
	}
	size, offers := end-w.n, len(w.offers) > 0 && w.offers[0].at == end
	if w.n = end; offers {
		o := w.offers[0]
		o.put(b[size:])
		w.src.skip(int(o.length))
		size, w.offers = size+offerSize, w.offers[1:]
		w.n, w.offered = w.n+int(o.length), w.offered+int(o.length)
	}
	if size == 0 {
		out.untake(slot)
		return need, err
	}
	return need, cmp.Or(out.send(slot, headerSize+size, offers), err)
}

// postPlaces posts the places before end, and returns end, or the position of the first one that failed or lacks slots.
func (w *planWriter) postPlaces(end, room int) (reached, need int, err error) {
	for ; len(w.places) > 0 && w.places[0].At < end; w.places = w.places[1:] {
		p := &w.places[0]
		m, reason := w.c.inPlace(p.Source, 0)
		slots := (len(p.Source) + slotSize - 1) / slotSize
		if m != nil {
			slots = m.count(p.Source)
		}
		if room -= slots; room < 0 {
			return p.At, slots + 1, nil
		}
		if m != nil {
			err = w.c.writePlace(p, m)
		} else {
			err = w.c.copyPlace(p, reason)
		}
		if err != nil {
			return p.At, 0, err
		}
	}
	return end, 0, nil
}

// writePlace posts a place from registered memory.
func (c *Conn) writePlace(p *rma.Place, from memories) error {
	c.kind.counters.inPlace.Add(uint64(len(p.Source)))
	for at := 0; at < len(p.Source); {
		m, part := from.first(p.Source[at:])
		request := m.request(part, p.Address+uint64(at), p.Key)
		at += len(part)
		if err := c.out.write(c.out.take(), len(part), request, at == len(p.Source)); err != nil {
			return err
		}
	}
	return nil
}

// copyPlace posts a place through slots. It posts nothing if the source faults.
func (c *Conn) copyPlace(p *rma.Place, reason copyReason) error {
	taken := make([]int, 0, slots)
	for part := range slices.Chunk(p.Source, slotSize) {
		slot := c.out.take()
		if taken = append(taken, slot); !mem.Copy(c.out.buf[c.out.at(slot):], part) {
			c.out.untake(taken...)
			return rma.ErrFault
		}
	}
	c.kind.counters.copied.add(reason, len(p.Source))
	for i, slot := range taken {
		at := i * slotSize
		to := Request{Address: p.Address + uint64(at), Key: p.Key}
		if err := c.out.write(slot, min(slotSize, len(p.Source)-at), to, i == len(taken)-1); err != nil {
			return err
		}
	}
	return nil
}

// source reads a plan's bytes in order, without changing the plan.
type source struct {
	bufs [][]byte
	at   int // in the first of them
}

// copy fills dst. The plan has enough bytes left.
func (s *source) copy(dst []byte) {
	for len(dst) > 0 {
		n := copy(dst, s.bufs[0][s.at:])
		dst = dst[n:]
		s.skip(n)
	}
}

// skip skips n bytes of the current buffer.
func (s *source) skip(n int) {
	s.at += n
	if s.at == len(s.bufs[0]) {
		s.bufs, s.at = s.bufs[1:], 0
	}
}

// recoverWrite turns a panic of the link into the end of the connection. It must be deferred directly.
func (c *Conn) recoverWrite() {
	if v := recover(); v != nil {
		c.plan.Release() // a leaked lease would block Revoke forever
		c.fail(true, &rail.PanicError{Value: v, Stack: debug.Stack()})
	}
}
