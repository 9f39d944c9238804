package session

// waves count what is under way of ours, messages and operations, parted by what waits for all before it: a flush, or a fence. So each of
// these knows when its turn is, and all others cost one addition when they begin and one subtraction when they are over.
//
// Invariant: open has a count for each wave from first on; the first has something in it, or is the only one.
// Bounds: MaxOpen and one more, which Start sees to.
type waves struct {
	first uint64 // number of the oldest wave that is kept
	open  fifo[int]
}

// join counts one more, and gives its wave.
func (w *waves) join() uint64 {
	if w.open.len() == 0 {
		w.open.push(0)
	}
	last := w.open.len() - 1
	*w.open.at(last)++
	return w.first + uint64(last)
}

// rejoin counts one more in a wave that is still open.
func (w *waves) rejoin(wave uint64) { *w.open.at(int(wave - w.first))++ }

// part begins another wave where there is something in the last one, and gives its number: who waits for all so far waits
// until that wave is the oldest.
func (w *waves) part() uint64 {
	n := w.open.len()
	if n > 0 && *w.open.at(n - 1) > 0 {
		w.open.push(0)
		n++
	}
	return w.first + uint64(max(n, 1)-1)
}

// leave takes n off their wave: they are over. True: the oldest wave is another one.
func (w *waves) leave(wave uint64, n int) bool {
	*w.open.at(int(wave - w.first)) -= n
	moved := false
	for w.open.len() > 1 && *w.open.front() == 0 {
		w.open.pop()
		w.first++
		moved = true
	}
	return moved
}

// past tells whether all before the wave have left.
func (w *waves) past(wave uint64) bool { return w.first >= wave }

// left notes that n messages are at the peer, or operations done, or either given up, and starts what has waited for that.
func (s *Session) left(wave uint64, n int) {
	if s.waves.leave(wave, n) {
		s.advanceOpen()
	}
}
