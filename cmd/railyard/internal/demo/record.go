package demo

import (
	"cmp"
	"sync"
	"time"

	"railyard/cmd/railyard/internal/units"
	"railyard/internal/support/load"
	"railyard/rail/faultproxy"
)

const (
	// settle is how long after the rejoin a cut still answers for standstills.
	settle = 300 * time.Millisecond
	// rejoinWait is how long a healed rail may take to come back before that counts as a broken promise.
	rejoinWait = 10 * time.Second
	// carriedEnough is more than a handshake and a few heartbeats: the rail carries work.
	carriedEnough = 16 << 10
)

// Record is what is printed of one cut of one rail. Times are in milliseconds; null: it did not happen.
type Record struct {
	Cut       string `json:"cut"` // how
	Rail      int    `json:"rail"`
	RailsLeft int    `json:"rails_left"` // rails that were whole at that moment; 0: everything had to wait
	InFlight  uint64 `json:"in_flight_bytes"`
	// DetectedMs is from the cut until either node took the rail for suspect or down; DetectedBy says how.
	DetectedMs *float64 `json:"detected_ms"`
	DetectedBy string   `json:"detected_by"`
	// AlreadyDown is set if the rail did not work when it was cut. DetectedMs is 0 then.
	AlreadyDown bool `json:"already_down,omitempty"`
	// GapMs is the worst standstill of a single actor pair, call or put behind the cut; GapOf says whose. While cuts overlap,
	// stalls count toward the newest.
	GapMs float64 `json:"gap_ms"`
	GapOf string  `json:"gap_of"`
	// CallGapMs and PutGapMs are the longest that a call and a put have waited since the cut. Under 10 ms they may be 0.
	CallGapMs float64 `json:"call_gap_ms"`
	PutGapMs  float64 `json:"put_gap_ms"`
	// RejoinMs is from the heal until the rail worked again and, in a script, carried bytes. CutAgain is set if the next cut came first.
	RejoinMs *float64 `json:"rejoin_ms"`
	CutAgain bool     `json:"cut_again,omitempty"`
	// Local and Remote are the devices that the framework named when it detected the cut, Cause is what it said.
	Local  string  `json:"local"`
	Remote string  `json:"remote"`
	Cause  string  `json:"cause"`
	CutMs  float64 `json:"cut_ms"` // how long the rail was cut
}

// cut is a Record in the making.
type cut struct {
	record   Record
	at       time.Duration
	healed   time.Duration // 0: not yet
	works    bool          // the node counts the rail among those that work
	mark     uint64        // bytes that the cable had carried when it began to work
	rejoined time.Duration // 0: not yet
	end      time.Duration // of the time that the cut answers for
	late     bool          // it was healed and did not come back
	ordered  time.Duration // when the script asked for it; at is when it struck
	struck   bool          // at is final
	failure  *sign         // how node a's rail first looked when it did not work; nil: it has worked throughout
	later    []*cut        // those ordered while this one was open, in order
}

// seen is one rail at a moment.
type seen struct {
	works   bool   // up, or in probation
	carried uint64 // bytes that its cable has handed over
	failure sign   // its state, if it does not work
}

// book keeps the cuts that are not yet complete. Safe from any goroutine.
//
// Invariant: at most one open cut a rail.
type book struct {
	// enough is how many bytes a rail must carry to have rejoined.
	enough uint64

	mu        sync.Mutex
	open      []*cut          // nil: none; by rail
	downSince []time.Duration // 0: it works; by rail
}

func newBook(rails int) *book {
	return &book{enough: carriedEnough, open: make([]*cut, rails), downSince: make([]time.Duration, rails)}
}

// begin notes a cut that is about to be made. The result is the rail's earlier one, if that was still open: it ends here.
func (b *book) begin(c *cut) (superseded *cut) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if old := b.open[c.record.Rail]; old != nil {
		old.end, old.record.CutAgain = c.at, old.rejoined == 0
		superseded = old
	}
	b.open[c.record.Rail] = c
	c.ordered = c.at
	for _, other := range b.open {
		if other != nil && other.ordered < c.ordered {
			other.later = append(other.later, c)
		}
	}
	return superseded
}

// evidence returns all signs since a cut, and the stalls that count toward it.
func (b *book) evidence(c *cut, now time.Duration, between func(from, to time.Duration) []report) (list []report) {
	for _, half := range between(c.at, now) {
		list = append(list, report{Signs: half.Signs})
	}
	for _, p := range b.periods(c, now) {
		list = append(list, between(p.From, p.To)...)
	}
	return list
}

// periods returns the times up to now in which stalls count toward a cut: those in which it is the newest open one.
func (b *book) periods(c *cut, now time.Duration) (list []load.Span) {
	b.mu.Lock()
	defer b.mu.Unlock()
	from := c.at
	for _, later := range c.later {
		if from < later.ordered {
			list = append(list, load.Span{From: from, To: later.ordered})
		}
		from = max(from, cmp.Or(later.end, now))
	}
	if from < now {
		list = append(list, load.Span{From: from, To: now})
	}
	return list
}

// struck notes what the cut hit.
func (b *book) struck(c *cut, at time.Duration, blow faultproxy.CutResult) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c.at, c.struck = at, true
	c.record.InFlight = blow.InFlight
}

// healed notes that a rail's cable is whole again.
func (b *book) healed(rail int, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c := b.open[rail]; c != nil && c.healed == 0 {
		c.healed = now
	}
}

// cutOf gives a copy of what is known of a rail's open cut; nil: none is open.
func (b *book) cutOf(rail int) *cut {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c := b.open[rail]; c != nil {
		return &cut{at: c.at, record: c.record, failure: c.failure}
	}
	return nil
}

// isOpen tells whether a rail has a cut that is not complete.
func (b *book) isOpen(rail int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open[rail] != nil
}

// look records how the rails were just before now, and returns the cuts that are complete, which are forgotten.
func (b *book) look(now time.Duration, rails []seen) []*cut {
	b.mu.Lock()
	defer b.mu.Unlock()
	var complete []*cut
	for i, c := range b.open {
		b.noteFailure(now, i, rails[i])
		if c == nil || c.healed == 0 {
			continue
		}
		c.look(now, rails[i], b.enough)
		if c.end != 0 && now >= c.end {
			complete = append(complete, c)
			b.open[i] = nil
		}
	}
	return complete
}

// noteFailure records that a rail does not work. Events alone would miss a rail that is already down, or drained.
func (b *book) noteFailure(now time.Duration, i int, rail seen) {
	if rail.works {
		b.downSince[i] = 0
		return
	}
	b.downSince[i] = cmp.Or(b.downSince[i], now)
	if c := b.open[i]; c != nil && c.struck && c.failure == nil {
		c.failure = new(rail.failure)
		c.failure.At = b.downSince[i]
	}
}

// endAll ends the cuts that are still open, and returns them.
func (b *book) endAll(now time.Duration) (ended []*cut) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, c := range b.open {
		if c != nil {
			c.end, b.open[i] = now, nil
			ended = append(ended, c)
		}
	}
	return ended
}

func (c *cut) look(now time.Duration, rail seen, enough uint64) {
	switch {
	case c.rejoined != 0 || c.end != 0:
	case !rail.works:
		c.works = false
		if now-c.healed > rejoinWait {
			c.late, c.end = true, now
		}
	case !c.works:
		c.works, c.mark = true, rail.carried
	case rail.carried-c.mark >= enough:
		c.rejoined = now
		c.end = now + settle
	case now-c.healed > rejoinWait: // it works, they say, and carries nothing
		c.late, c.end = true, now
	}
}

// complete fills in what the two halves have to say about the time of the cut. ofRail tells whether a sign is about
// the cut's rail.
func (c *cut) complete(halves []report, ofRail func(sign) bool) Record {
	r := c.record
	var first *sign
	for _, h := range halves {
		r.worst(h.Worst)
		r.worst(h.WorstCall)
		r.CallGapMs = max(r.CallGapMs, units.Millis(h.WorstCall.Length()))
		r.PutGapMs = max(r.PutGapMs, units.Millis(h.WorstPut.Length()))
		for _, s := range h.Signs {
			if (s.Kind != "RailSuspect" && s.Kind != "RailDown") || s.At < c.at || !ofRail(s) {
				continue
			}
			if first == nil || s.At < first.At {
				first = &s
			}
		}
	}
	r.AlreadyDown = c.failure != nil && c.failure.At < c.at
	if first == nil || r.AlreadyDown {
		first = c.failure
	}
	if first != nil {
		r.DetectedMs, r.DetectedBy = millis(max(first.At-c.at, 0)), first.Kind
		r.Local, r.Remote, r.Cause = first.Local, first.Remote, first.Cause
	}
	if c.rejoined != 0 {
		r.RejoinMs = millis(max(c.rejoined-c.healed, 0))
	}
	until := c.healed
	if until == 0 {
		until = c.end
	}
	r.CutMs = units.Millis(until - c.at)
	return r
}

func (r *Record) worst(s load.Span) {
	if gap := units.Millis(s.Length()); gap > r.GapMs {
		r.GapMs, r.GapOf = gap, s.Stream
	}
}

func millis(d time.Duration) *float64 {
	v := units.Millis(d)
	return &v
}
