package endpoint

import (
	"time"

	"railyard/rail"
)

// acknowledger is a connection whose bytes the peer's host acknowledges without the help of its process, such as tcp.Conn.
type acknowledger interface {
	Acknowledged() (total uint64, awaited, ok bool)
}

// hostAckDelay is how long a host may hold back an acknowledgement. Linux usually takes up to 40 ms.
const hostAckDelay = 75 * time.Millisecond

// pathWatch follows those acknowledgements, to tell a failed path from a late process.
//
// Owner: Endpoint.mu.
type pathWatch struct {
	total      uint64
	stuckSince time.Duration // since when total has stood still although more was awaited; 0: it has not
	noCarrier  bool          // the cause of the latest suspicion
}

func (w *pathWatch) noteSuspicion(noCarrier bool) { w.noCarrier = noCarrier }

// sample reads the connection's counter, and reports whether it has one. That is a system call under the lock, but it never blocks, and
// only health checks that await an answer make it.
func (w *pathWatch) sample(now time.Duration, conn rail.Conn) bool {
	counter, ok := conn.(acknowledger)
	if !ok {
		return false
	}
	total, awaited, ok := counter.Acknowledged()
	switch {
	case !awaited:
		w.stuckSince = 0
	case w.stuckSince == 0 || total != w.total:
		w.stuckSince = now
	}
	w.total = total
	return ok
}

// PathWorks tells the session whether the peer's host is known to accept the connection's bytes, and whether received ones wait for
// the reader. It is called with the lock held.
func (l *link) PathWorks(now time.Duration) (works, unread bool) {
	w := &l.path
	if w.noCarrier || !w.sample(now, l.conn) {
		return false, false
	}
	if socket, ok := l.conn.(interface{ Unread() bool }); ok {
		unread = socket.Unread()
	}
	return w.stuckSince == 0 || now-w.stuckSince < hostAckDelay+2*l.g.Lane().MinRoundTrip, unread
}
