package endpoint

// waiter wakes the caller of a blocking operation. It is reused, which saves allocating a channel for each one.
// Each endpoint has its own pool, because a channel must not leave its synctest bubble.
type waiter struct{ signal chan struct{} }

// await blocks until the operation completes or stop, which may be nil, is closed. Only one goroutine may call it.
func (o *operation) await(stop <-chan struct{}) {
	w := o.e.ops.takeWaiter()
	defer o.e.ops.putWaiter(w)
	o.waiter.Store(w)
	if !o.Finished() && w.wait(stop) {
		return
	}
	if o.waiter.Swap(nil) == nil {
		<-w.signal // wake has taken w, and its signal must not reach the next user
	}
}

// wait reports whether the signal came before stop was closed.
func (w *waiter) wait(stop <-chan struct{}) bool {
	if stop == nil {
		<-w.signal
		return true
	}
	select {
	case <-w.signal:
		return true
	case <-stop:
		return false
	}
}

// wake ends await. It follows Complete.
func (o *operation) wake() {
	if w := o.waiter.Load(); w != nil && o.waiter.CompareAndSwap(w, nil) {
		w.signal <- struct{}{}
	}
}
