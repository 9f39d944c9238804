package session

// waves orders flushes and fenced operations after all earlier work (rule 18). Each of them starts a new wave, and may go on once its wave
// is the oldest. A wave is only a counter of open messages and operations, so all other work pays one increment and one decrement.
//
// Invariant: open has one counter per wave, from first on. The first counter is above 0, or is the only one.
type waves struct {
	first uint64 // number of the oldest wave
	open  fifo[int]
}

func (w *waves) len() int { return w.open.len() }

// join adds a message or operation to the newest wave, and returns that wave.
func (w *waves) join() uint64 {
	if w.open.len() == 0 {
		w.open.push(0)
	}
	last := w.open.len() - 1
	*w.open.at(last)++
	return w.first + uint64(last)
}

// rejoin adds a message to an older wave that is still open.
func (w *waves) rejoin(wave uint64) { *w.open.at(int(wave - w.first))++ }

// split starts a new wave, unless the newest is still empty. It returns the newest wave.
func (w *waves) split() uint64 {
	n := w.open.len()
	if n > 0 && *w.open.at(n - 1) > 0 {
		w.open.push(0)
		n++
	}
	return w.first + uint64(max(n, 1)-1)
}

// leave removes n messages or operations from their wave, and reports whether a later wave has become the oldest.
func (w *waves) leave(wave uint64, n int) bool {
	*w.open.at(int(wave - w.first)) -= n
	moved := false
	for w.open.len() > 1 && *w.open.front() == 0 {
		w.open.drop()
		w.first++
		moved = true
	}
	return moved
}

// reached reports whether all work in earlier waves is over.
func (w *waves) reached(wave uint64) bool { return w.first >= wave }
