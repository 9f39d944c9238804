package sched

import (
	"fmt"
	"slices"
)

// Quality is what operators and drains are told about a path.
type Quality struct {
	// Loss is the recent fraction of packets that were lost.
	Loss float64
	// Degraded says that the path has been far worse than another for a while, or that a standby has taken over from it. Doubtful says
	// the same of the latest measurements. Shortfall explains both.
	Degraded, Doubtful bool
	Shortfall          Shortfall
	// Proving says that a drain has begun, and the path has not yet delivered enough since then to be judged.
	Proving bool
}

// Quality returns the result of the latest Review.
func (p *Path) Quality() Quality {
	atFault, replaced := p.atFault(), p.replaced()
	return Quality{
		Degraded: p.degraded.holds && atFault || replaced, Doubtful: p.degraded.suspected() && atFault || replaced,
		Loss: p.loss.ratio(), Shortfall: p.shortfall, Proving: p.proving(),
	}
}

// atFault reports whether the path's shortfall is a fault. That of a standby is none if it is merely slow, as many are meant to be.
func (p *Path) atFault() bool { return p.Use == Active || p.Use == Standby && p.shortfall.Lossy }

func (p *Path) replaced() bool {
	return p.Use == Active && p.s.takeover.holds && slices.ContainsFunc(p.s.paths, (*Path).standsIn)
}

// Shortfall compares a path with a better one. Rates are in bytes per second.
type Shortfall struct {
	// Better is the ID of that path.
	Better           int
	Rate, BetterRate float64
	Loss             float64
	// Lossy says that loss is the cause, and not a low capacity.
	Lossy bool
}

// String is the reason that operators read.
func (s Shortfall) String() string {
	if s.Lossy {
		return fmt.Sprintf("it loses %.1f %% of its packets, so rail %d delivers far sooner", 100*s.Loss, s.Better)
	}
	return fmt.Sprintf("it delivers %.1f Mbit/s, and rail %d delivers %.1f", s.Rate*8/1e6, s.Better, s.BetterRate*8/1e6)
}
