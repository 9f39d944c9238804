package tcp

import (
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Waking a thread costs more than a round trip over loopback or a fast network. So a reader whose link expects bytes soon polls for them
// before it sleeps.
const (
	// pollFor exceeds the round trip to a peer that has slept. Otherwise, once both readers sleep, no poll would succeed again.
	pollFor = 100 * time.Microsecond
	// pollGain is what a successful poll saves: a sleep, and a wake-up by the other side.
	pollGain = 40 * time.Microsecond
	// maxSaved bounds the time that a reader wastes when polling has stopped paying.
	maxSaved = 20 * time.Millisecond
	// taken is a gap between two system calls which shows that another thread has had the CPU.
	taken = 500 * time.Microsecond
	// mostSkipped bounds how many sleeps follow each other without a poll.
	mostSkipped = 1 << 10
	// breath is how long a reader goes on without sleep where the runtime has one processor: that asks for other sockets only when nobody
	// runs, or after 10 ms.
	breath = 500 * time.Microsecond
)

// expecting counts the readers of this process that expect bytes soon, or have just received some. If they outnumber the processors,
// no reader polls: it would occupy a processor that another reader needs for bytes that have already arrived.
var expecting atomic.Int32

// poller decides whether a reader polls before it sleeps. It does while the time that polls have saved covers the time of those that
// failed: failures come in runs, for example until the kernel has moved the peer to another CPU. Beyond that, each failure doubles the
// sleeps before the next poll, and one on a busy CPU raises them to the maximum.
//
// Owner: the reader goroutine.
type poller struct {
	off     bool
	expects bool          // counted in expecting
	woken   time.Time     // when the first look since it last slept began; zero: there was none
	saved   time.Duration // by successful polls, less the time of failed ones
	skip    int           // sleeps to go without a look
	step    int           // what skip becomes after a look in vain
}

// expect notes whether the bytes to come are to come soon.
func (p *poller) expect(soon bool) {
	if soon == p.expects {
		return
	}
	p.expects = soon
	if soon {
		expecting.Add(1)
	} else {
		expecting.Add(-1)
	}
}

// worth tells whether to look this time.
func (p *poller) worth() bool {
	if p.off || !p.expects {
		return false
	}
	if p.skip > 0 {
		p.skip--
		return false
	}
	return runtime.NumCPU() > 1
}

// look looks until something is there (true), or the time is over, or enough says so. Where others are to be served it does not begin.
func (p *poller) look(fd uintptr, enough func() bool) bool {
	procs := runtime.GOMAXPROCS(0)
	if int(expecting.Load()) > 2*procs { // with so many readers, yielding would not change the answer below
		return false
	}
	runtime.Gosched() // whom the last bytes have woken goes first
	start := time.Now()
	if p.woken.IsZero() {
		p.woken = start
	}
	if int(expecting.Load()) > procs || procs == 1 && start.Sub(p.woken) > breath {
		return false
	}
	for last := time.Duration(0); !enough(); {
		if readable(fd) {
			p.paid()
			return true
		}
		now := time.Since(start)
		if p.vain(now-last, now) {
			return false
		}
		last = now
	}
	return false
}

func (p *poller) paid() { p.saved, p.skip, p.step = min(p.saved+pollGain, maxSaved), 0, 0 }

// vain reports whether the poll has failed. all is its time so far, and gap that since the previous system call.
func (p *poller) vain(gap, all time.Duration) bool {
	switch {
	case all <= pollFor:
		return false
	case all <= p.saved:
		p.saved -= all
		return true
	case gap > taken:
		p.step = mostSkipped
	default:
		p.step = min(max(1, 2*p.step), mostSkipped)
	}
	p.saved, p.skip = 0, p.step
	return true
}

// readable tells whether a read would give something: bytes, the end, or an error. Poll doesn't lock the socket, as a look with recv would:
// what came meanwhile would have to wait for that look's end.
func readable(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return n != 0 && !errors.Is(err, unix.EINTR)
}
