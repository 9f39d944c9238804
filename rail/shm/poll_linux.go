package shm

import (
	"runtime"
	"time"
)

const (
	// pollFor is how long an end polls its ring before it sleeps. It covers a wake-up of the peer and the copy of one step.
	pollFor = 200 * time.Microsecond
	// maxSkipped bounds how many sleeps follow each other without polling.
	maxSkipped = 64
)

// poller waits for the peer without sleeping, for as long as that pays. Waking a process takes about as long as copying a ring, so two
// ends that sleep take turns where they could copy at the same time. Each poll in vain doubles the sleeps before the next.
type poller struct{ skip, penalty int }

// await returns when ready is true, or polling does not pay.
func (p *poller) await(ready func() bool) {
	if p.skip > 0 || runtime.NumCPU() == 1 {
		p.skip = max(p.skip-1, 0)
		return
	}
	for began := time.Now(); !ready(); runtime.Gosched() {
		if time.Since(began) > pollFor {
			p.penalty = min(2*p.penalty+1, maxSkipped)
			p.skip = p.penalty
			return
		}
	}
	p.penalty = 0
}
