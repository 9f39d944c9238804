package railset

import "time"

// pace limits how often a peer can make this end dial by announcing new addresses. The first change takes effect at once, and frequent
// changes wait longer and longer.
type pace struct {
	last, gap time.Duration
	began     bool
}

// The bounds of the gap between two changes.
const (
	minGap = 250 * time.Millisecond
	maxGap = 16 * time.Second
)

// wait returns how long the next change must wait.
func (p *pace) wait(now time.Duration) time.Duration {
	if !p.began {
		return 0
	}
	return max(p.last+p.gap-now, 0)
}

// record notes that a change has taken effect. One that follows its predecessor within twice the gap doubles the gap.
func (p *pace) record(now time.Duration) {
	if p.began && now-p.last <= 2*p.gap {
		p.gap = min(2*p.gap, maxGap)
	} else {
		p.gap = minGap
	}
	p.last, p.began = now, true
}

// forgive returns to the shortest gap.
func (p *pace) forgive() { p.gap = minGap }
