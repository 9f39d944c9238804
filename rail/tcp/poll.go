package tcp

import (
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// A wake-up costs more than the way there and back over loopback or a fast network. So a reader whose link expects bytes soon looks
// for them for a while before it sleeps: longer than a round trip takes where the peer has slept, or two that have once begun to
// sleep would never see that it pays to look.
const (
	pollFor = 100 * time.Microsecond
	// taken: between two looks the processor was somebody else's. Others need it more.
	taken = 500 * time.Microsecond
	// mostSkipped bounds how many sleeps follow each other without a look.
	mostSkipped = 1 << 10
	// breath is how long a reader goes on without sleep where the runtime has one processor: that asks for other sockets only when nobody
	// runs, or after 10 ms.
	breath = 500 * time.Microsecond
)

// expecting is how many readers of this process wait for bytes that are to come soon, or have just got some. Where they are more than
// processors, one that looks would keep others from what has come for them.
var expecting atomic.Int32

// poller decides whether to look again before the reader sleeps: only while that pays. Each look in vain doubles the sleeps that pass
// before the next; a machine that is busy makes them most at once.
//
// Owner: the reader goroutine.
type poller struct {
	off     bool
	expects bool      // counted in expecting
	woken   time.Time // when the first look since it last slept began; zero: there was none
	skip    int       // sleeps to go without a look
	step    int       // what skip becomes after a look in vain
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

func (p *poller) paid() { p.skip, p.step = 0, 0 }

// vain tells whether to give up, after a gap since the last look and all the time since the first.
func (p *poller) vain(gap, all time.Duration) bool {
	switch {
	case gap > taken:
		p.step = mostSkipped
	case all > pollFor:
		p.step = min(max(1, 2*p.step), mostSkipped)
	default:
		return false
	}
	p.skip = p.step
	return true
}

// readable tells whether a read would give something: bytes, the end, or an error. Poll doesn't lock the socket, as a look with recv would:
// what came meanwhile would have to wait for that look's end.
func readable(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return n != 0 && !errors.Is(err, unix.EINTR)
}
