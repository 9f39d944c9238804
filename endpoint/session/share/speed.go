package share

import "time"

// A meter's total is what the bottleneck of its latest trial carries. That may be one peer's slow line, and not the NICs. A connection that
// is far faster than the total by itself cannot be behind that bottleneck, so it does not yield.

const (
	// sampleTime is the length of a sample of a connection's speed. A gap of twice that is a rest.
	sampleTime = maxPeriod
	// fasterFactor is how many times the total counts as far faster.
	fasterFactor = 2
)

// speed measures how fast one connection moves background data, in bytes per second.
type speed struct {
	firstAt, latestAt time.Duration // of its reports; 0: there was none
	sampleAt          time.Duration
	sample            float64 // bytes since sampleAt
	highest           float64 // a rest does not outdate it, but steady traffic at a lower speed does
}

func (s *speed) add(now time.Duration, bytes int) {
	switch {
	case bytes == 0:
		return
	case s.firstAt == 0:
		s.firstAt, s.sampleAt = now, now
	case now-s.latestAt >= 2*sampleTime:
		s.sampleAt, s.sample = now, 0
	case now-s.sampleAt >= sampleTime: // the lump of reports that follows a lost packet must count with the gap before it
		s.sampleAt, s.sample, s.highest = s.latestAt, 0, s.highest/2
	}
	s.latestAt, s.sample = now, s.sample+float64(bytes)
	// A shaper may let periodBytes pass at once.
	s.highest = max(s.highest, (s.sample-periodBytes)/max(now-s.sampleAt, minPeriod).Seconds())
}

// exceeds reports whether the connection has shown that it is far faster than total.
func (s *speed) exceeds(total float64) bool { return s.highest > fasterFactor*total }

// mayExceed reports whether its first sample is still on course for that, with a head start of one period.
func (s *speed) mayExceed(total float64, now, period time.Duration) bool {
	age := now - s.firstAt
	return age < sampleTime && s.sample > fasterFactor*total*(age-period).Seconds()
}
