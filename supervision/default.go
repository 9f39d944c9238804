package supervision

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"railyard/internal/base/span"
)

// DefaultConfig tunes the [Default] policy. A zero field selects its default.
type DefaultConfig struct {
	// Base is the first backoff limit, which doubles with each further failure. The default is 50 ms.
	Base time.Duration
	// Max caps the backoff. The default is 5 s.
	Max time.Duration
	// ReachableMax caps the backoff while [History.Reachable] is set, so that a repaired path returns quickly. The default is
	// 500 ms, or Max if that is less.
	ReachableMax time.Duration
	// BugLimit is how many [Bug] failures are tolerated within [RecentSpan]. The default is 10, and it must be below [MaxRecent].
	BugLimit int
}

// ErrConfig means that a [DefaultConfig] is invalid.
var ErrConfig = errors.New("supervision: invalid configuration")

func (c DefaultConfig) filled() (DefaultConfig, error) {
	if c.Base < 0 || c.Max < 0 || c.ReachableMax < 0 || c.BugLimit < 0 {
		return c, fmt.Errorf("%w: Base %s, Max %s, ReachableMax %s, BugLimit %d: none may be negative",
			ErrConfig, c.Base, c.Max, c.ReachableMax, c.BugLimit)
	}
	if c.Max == 0 {
		c.Max = 5 * time.Second
	}
	if c.Base == 0 {
		c.Base = min(50*time.Millisecond, c.Max)
	}
	if c.ReachableMax == 0 {
		c.ReachableMax = min(500*time.Millisecond, c.Max)
	}
	if c.BugLimit == 0 {
		c.BugLimit = 10
	}
	switch {
	case c.Base > c.Max:
		return c, fmt.Errorf("%w: Base %s is above Max %s", ErrConfig, c.Base, c.Max)
	case c.ReachableMax > c.Max:
		return c, fmt.Errorf("%w: ReachableMax %s is above Max %s", ErrConfig, c.ReachableMax, c.Max)
	case c.BugLimit >= MaxRecent:
		return c, fmt.Errorf("%w: BugLimit %d must be below %d",
			ErrConfig, c.BugLimit, MaxRecent)
	}
	return c, nil
}

// Default returns the standard policy, which takes ownership of source for its jitter. Errors wrap [ErrConfig].
//
//   - [Transient] and [Path] failures restart the rail: at once if it was stable and has not failed in the last minute, otherwise
//     with exponential backoff and full jitter. The backoff starts again when the last other rail fails.
//   - [Bug] failures do the same until there are more than BugLimit in a minute. Then the result is [Reroute] if another rail
//     reaches the peer, and [Escalate] if not.
//   - [Peer] failures yield Escalate if the peer shut down or restarted, and [Stop] otherwise.
func Default(c DefaultConfig, source rand.Source) (Policy, error) {
	c, err := c.filled()
	if err != nil {
		return nil, err
	}
	if source == nil {
		return nil, fmt.Errorf("%w: random source is nil", ErrConfig)
	}
	return &defaultPolicy{config: c, random: rand.New(source)}, nil
}

type defaultPolicy struct {
	config DefaultConfig
	// mu guards random: the rails of a node share the policy.
	mu     sync.Mutex
	random *rand.Rand
}

// Decide implements Policy.
func (p *defaultPolicy) Decide(h History, f Failure, now time.Duration) Directive {
	switch f.Class {
	case Peer:
		return p.peer(f)
	case Bug:
		if n := h.Within(Bug, RecentSpan, now); n > p.config.BugLimit {
			return p.buggy(h, n)
		}
	case Transient, Path:
	}
	return p.restart(h, f)
}

func (p *defaultPolicy) peer(f Failure) Directive {
	switch {
	case errors.Is(f.Err, ErrGoodbye):
		return Directive{Action: Escalate, Reason: "the peer shut down"}
	case errors.Is(f.Err, ErrNewIncarnation):
		return Directive{Action: Escalate, Reason: "the peer restarted"}
	}
	return Directive{Action: Stop, Reason: "the peer refused this rail"}
}

func (p *defaultPolicy) buggy(h History, n int) Directive {
	if h.Reachable {
		return Directive{Action: Reroute, Reason: fmt.Sprintf(
			"%d bugs within %s, and the peer is reachable without this rail", n, RecentSpan)}
	}
	return Directive{Action: Escalate, Reason: fmt.Sprintf("%d bugs within %s", n, RecentSpan)}
}

func (p *defaultPolicy) restart(h History, f Failure) Directive {
	if h.Healthy && h.Flaps <= 1 {
		return Directive{Action: Restart, Reason: f.Class.String() + " failure of a stable rail"}
	}
	limit, failures := p.config.Max, h.Failures-h.beforeOutage
	if h.Reachable {
		limit, failures = p.config.ReachableMax, h.Failures
	}
	// The first of a row after a healthy spell, and the first flap, cost nothing; the second one
	// Base.
	ceiling := doubled(p.config.Base, limit, max(failures, h.Flaps)-2)
	return Directive{Action: Restart, Delay: p.jitter(ceiling), Reason: fmt.Sprintf(
		"%s failure, %d in a row, %d connections lost within %s", f.Class, h.Failures, h.Flaps, RecentSpan)}
}

// jitter is uniform in [0, ceiling].
func (p *defaultPolicy) jitter(ceiling time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Duration(p.random.Int64N(int64(span.Clamp(ceiling)) + 1))
}
