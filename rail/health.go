package rail

import (
	"errors"
	"fmt"
	"time"
)

// This file is pure: no clock, no goroutine. now is the monotonic time since the node's start; it comes in,
// and the time of the next look goes out.

// HealthConfig tunes failure detection. A zero field selects the default in parentheses.
type HealthConfig struct {
	// Beat is the heartbeat interval under traffic (50 ms). It stays in use for Linger after the traffic ends (2 s).
	Beat, Linger time.Duration
	// IdleBeat is the heartbeat interval of an idle rail (1 s).
	IdleBeat time.Duration
	// ProcessBeat is the idle heartbeat interval when kernel keepalives replace IdleBeat, as they do on TCP if that is whole
	// seconds. It detects a hung process, whose kernel still responds (15 s, or IdleBeat if larger).
	ProcessBeat time.Duration
	// Floor and Ceiling bound the RTT-based timeout (120 ms, 2 s). Unmeasured is the timeout before the first RTT sample (500 ms).
	Floor, Ceiling, Unmeasured time.Duration
	// Late is the delay of a health check from which this process is assumed to have been paused, so that timeouts restart (50
	// ms).
	Late time.Duration
	// Glance is the delay of a health check from which it is repeated before a rail becomes suspect (10 ms).
	Glance time.Duration
	// Stall is how many timeouts data may stay unacknowledged while heartbeats pass (4).
	Stall int
}

// WithDefaults returns c with the defaults filled in.
func (c HealthConfig) WithDefaults() HealthConfig {
	for _, f := range []struct {
		field *time.Duration
		value time.Duration
	}{
		{&c.Beat, 50 * time.Millisecond}, {&c.Linger, 2 * time.Second}, {&c.IdleBeat, time.Second},
		{&c.Floor, 120 * time.Millisecond}, {&c.Ceiling, 2 * time.Second},
		{&c.Late, 50 * time.Millisecond}, {&c.Glance, 10 * time.Millisecond},
	} {
		if *f.field == 0 {
			*f.field = f.value
		}
	}
	if c.Unmeasured == 0 {
		c.Unmeasured = min(max(500*time.Millisecond, c.Floor), c.Ceiling)
	}
	if c.ProcessBeat == 0 {
		c.ProcessBeat = max(15*time.Second, c.IdleBeat)
	}
	if c.Stall == 0 {
		c.Stall = 4
	}
	return c
}

// ErrHealth is wrapped by every error of HealthConfig.Validate.
var ErrHealth = errors.New("rail: invalid health configuration")

// Validate checks the settings after filling in the defaults.
func (c HealthConfig) Validate() error {
	c = c.WithDefaults()
	switch {
	case c.Beat < time.Millisecond:
		return fmt.Errorf("%w: Beat is %s: must be at least 1ms", ErrHealth, c.Beat)
	case c.IdleBeat < c.Beat:
		return fmt.Errorf("%w: IdleBeat %s is shorter than Beat %s", ErrHealth, c.IdleBeat, c.Beat)
	case c.ProcessBeat < c.IdleBeat:
		return fmt.Errorf("%w: ProcessBeat %s is shorter than IdleBeat %s", ErrHealth, c.ProcessBeat, c.IdleBeat)
	case c.Floor <= c.Beat:
		return fmt.Errorf("%w: Floor %s must be above Beat %s",
			ErrHealth, c.Floor, c.Beat)
	case c.Ceiling < c.Floor:
		return fmt.Errorf("%w: Ceiling %s is below Floor %s", ErrHealth, c.Ceiling, c.Floor)
	case c.Unmeasured < c.Floor || c.Unmeasured > c.Ceiling:
		return fmt.Errorf("%w: Unmeasured %s is not between Floor %s and Ceiling %s",
			ErrHealth, c.Unmeasured, c.Floor, c.Ceiling)
	case c.Linger < 0, c.Late < 0, c.Glance < 0, c.Glance > c.Late:
		return fmt.Errorf("%w: want 0 <= Linger (%s) and 0 <= Glance (%s) <= Late (%s)",
			ErrHealth, c.Linger, c.Glance, c.Late)
	case c.Stall < 1:
		return fmt.Errorf("%w: Stall is %d: must be at least 1", ErrHealth, c.Stall)
	}
	return nil
}

// Vitals is what the session knows of one generation's lane. Times count from the node's start.
type Vitals struct {
	// Heard is when any byte came last.
	Heard time.Duration
	// Answered is when the newest of our pings or counted frames was sent that the peer has answered.
	Answered time.Duration
	// OldestPing is when the oldest unanswered ping was sent; 0: none is.
	OldestPing time.Duration
	// Asked is when the peer's newest ping came; 0: none has.
	Asked time.Duration
	// Acked counts what the peer has acknowledged; InFlight are bytes sent and not acknowledged.
	Acked, InFlight uint64
	// RTT and Jitter are smoothed; RTT 0: not measured yet.
	RTT, Jitter time.Duration
	// Busy: operations or messages are open on any lane.
	Busy bool
	// Probing is set while a full-size probe is in flight and no data is. A slow path may need longer for it than for a heartbeat.
	Probing bool
	// Probation is set until a rail that has returned has proven itself and ramped up.
	Probation bool
	// Withheld is the part of a full share of the traffic that the rail does not get, from 0 to 1.
	Withheld float64
}

// Verdict is the health machine's opinion of one generation.
type Verdict uint8

// Healthy lanes take work; Unhealthy ones are suspect: they take none, and are retired as soon as another lane has
// answered.
const (
	Healthy Verdict = iota
	Unhealthy
)

// Assessment is the outcome of one look.
type Assessment struct {
	Verdict Verdict
	// Cause says why the lane is Unhealthy: a *SilenceError. It stays the same until it answers.
	Cause error
	// SendBeat asks for a heartbeat now.
	SendBeat bool
	// Next is when to look again, at the latest: always after now.
	Next time.Duration
	// Limit is the silence limit in force.
	Limit time.Duration
}

// Symptom is the observation that made a rail suspect.
type Symptom uint8

const (
	// NoAnswer means that heartbeats got no reply.
	NoAnswer Symptom = iota + 1
	// NoRoom means that the send queue was too full for a heartbeat.
	NoRoom
	// NoProgress means that heartbeats pass, but data is not acknowledged.
	NoProgress
	// NoCarrier means that the local NIC lost its carrier, and no reply has arrived since.
	NoCarrier
	// Unheard: the peer reports that all its rails are silent; nothing has been answered since.
	Unheard
)

// SilenceError is the reason why a rail is suspect.
type SilenceError struct {
	Symptom Symptom
	// For is how long the symptom had lasted, and Limit the timeout.
	For, Limit time.Duration
}

// Error describes the symptom.
func (e *SilenceError) Error() string {
	lasted, limit := e.For.Round(time.Millisecond), e.Limit.Round(time.Millisecond) // people read it
	switch e.Symptom {
	case Unheard:
		return "the peer reports that it hears nothing: check the path to it"
	case NoRoom:
		return fmt.Sprintf("send queue blocked for %s (limit %s): no heartbeat could be sent",
			lasted, limit)
	case NoProgress:
		return fmt.Sprintf("data not acknowledged for %s (limit %s) although heartbeats pass", lasted, limit)
	case NoCarrier:
		return "the local NIC has no carrier (check the cable and the switch port)"
	case NoAnswer:
	}
	return fmt.Sprintf("no heartbeat reply for %s (limit %s)", lasted, limit)
}

// maxLates bounds how many late looks in a row excuse the peer: a node that is always late must still find a dead
// rail one day.
const maxLateChecks = 5

// Health is the failure detector of one generation. From the session's observations it decides when to send a heartbeat, when to
// check again, and whether the lane is suspect.
//
// The timeout is 4 × (RTT + 4 × jitter) plus one heartbeat interval, between Floor and Ceiling. A lane is suspect if:
//
//   - its oldest pending ping exceeds the timeout, and nothing was acknowledged in that time. While other bytes arrive, the reply
//     may be queued behind them, and gets up to Stall timeouts;
//   - a heartbeat requested two timeouts ago has no reply, even if it was never sent (one timeout is for a chunk ahead of it);
//   - no data in flight was acknowledged for Stall timeouts. A chunk's transfer, its processing and the wait for the writer may
//     each take a round trip; or
//   - the NIC lost its carrier (Accuse), until something sent afterwards is acknowledged.
//
// A false alarm raises the timeout for a while (Caution). An idle lane's timeout counts from its idle heartbeat. A late check
// means that this process was paused, and restarts all timeouts.
//
// Invariant: each check returns Unhealthy, or a Next by which a check would, if no reply arrives.
type Health struct {
	cfg HealthConfig
	// kept: the systems of both ends watch the connection while it is idle.
	keepalive bool
	// due is when the next look was promised.
	due time.Duration
	// beatAt is when the last beat was asked for; asked the oldest such that nothing sent since was answered (0: none).
	beatAt, unansweredAt time.Duration
	// urged: the next look beats, whoever else does.
	urged bool
	// busyAt is when work was last seen, busy whether there ever was any; activeFrom when the fast beat began.
	busyAt, activeFrom time.Duration
	busy, active       bool
	// answered, acked and inFlight are the vitals seen last; answeredAt and movedAt when the first two last advanced, or
	// when bytes were seen in flight after none.
	answered, answeredAt time.Duration
	acked, inFlight      uint64
	movedAt              time.Duration
	// clock is the earliest that silence counts from: the start, or the last late look.
	timeoutsFrom time.Duration
	// lates counts late looks since the last answer; glanced says that a look was already repeated.
	lateChecks int
	rechecked  bool
	// cause is set while the lane is suspect, since accusedAt.
	cause       *SilenceError
	suspectedAt time.Duration
	caution     Caution
}

// Caution is what a rail has learned of its machines by false alarms: answers that were missed, and came after all. Each doubles the
// least silence limit, twice at most, for two minutes: a cut is noticed somewhat later then, and nothing is given up for nothing
// again and again. The zero Caution is none.
type Caution struct {
	level int
	until time.Duration // when level falls by one
}

const (
	cautionPeriod = 2 * time.Minute
	maxCaution    = 2
)

// alarmed is the caution after one more false alarm.
func (c Caution) afterFalseAlarm(now time.Duration) Caution {
	return Caution{level: min(c.at(now).level+1, maxCaution), until: now + cautionPeriod}
}

// at is what is left of it.
func (c Caution) at(now time.Duration) Caution {
	for c.level > 0 && now >= c.until {
		c.level--
		c.until += cautionPeriod
	}
	return c
}

// NewHealth starts to watch a generation that has just joined. cfg is taken with its defaults filled in.
func NewHealth(cfg HealthConfig, now time.Duration) *Health {
	return &Health{cfg: cfg.WithDefaults(), due: now, timeoutsFrom: now, answeredAt: now, movedAt: now,
		beatAt: now - time.Hour}
}

// Accuse records a lost carrier. The lane is suspect until something sent after now is acknowledged.
func (h *Health) Accuse(now time.Duration) { h.suspect(now, NoCarrier) }

func (h *Health) suspect(now time.Duration, s Symptom) {
	if h.cause == nil {
		h.cause = &SilenceError{Symptom: s}
		h.suspectedAt = now
	}
}

// Urge makes a heartbeat due at the next look, which may come at any time.
func (h *Health) Urge() { h.urged = true }

// Assess looks at the lane's vitals.
func (h *Health) Assess(now time.Duration, v Vitals) Assessment {
	lateness := now - h.due
	h.observe(now, v)
	late := lateness > h.cfg.Late && h.lateChecks < maxLateChecks
	if late {
		h.lateChecks++
		h.timeoutsFrom = now
		h.rechecked = false
	}
	beat := h.beat(now, v, late)

	if h.cause != nil {
		h.clearIfRecovered(now, v)
	}
	h.caution = h.caution.at(now)
	limit := h.limit(v, h.active)
	deadline, symptom := h.deadline(v, limit)
	next := h.beatDue(v)
	switch {
	case h.cause != nil || symptom == 0:
	case now < deadline:
		next = min(next, deadline)
	case lateness > h.cfg.Glance && !h.rechecked:
		h.rechecked = true
		next = min(next, now+h.cfg.Glance)
	default:
		h.cause = &SilenceError{Symptom: symptom, For: now - h.silentSince(v, symptom), Limit: limit}
		h.suspectedAt = now
		// The fast beat goes on while suspect, so that an answer is noticed soon.
		next = min(next, now+h.cfg.Beat)
	}
	if !h.active && h.cause == nil {
		next = h.alignIdle(next)
	}
	h.due = max(next, now+time.Millisecond)
	a := Assessment{SendBeat: beat, Next: h.due, Limit: limit}
	if h.cause != nil {
		a.Verdict, a.Cause = Unhealthy, h.cause
	}
	return a
}

// observe takes in what has been answered since the last look.
func (h *Health) observe(now time.Duration, v Vitals) {
	// Bytes that were not there at the last look, which may be long ago, are not the ones that hang.
	if v.Acked != h.acked || v.InFlight == 0 || h.inFlight == 0 {
		h.movedAt = now
	}
	h.inFlight = v.InFlight
	if v.Answered > h.answered || v.Acked != h.acked {
		// The answer came between the last look and now, at the latest when the last byte was heard.
		h.answeredAt = max(h.answeredAt, min(v.Heard, now))
		h.lateChecks, h.rechecked = 0, false
	}
	h.answered, h.acked = max(h.answered, v.Answered), v.Acked
	if h.unansweredAt != 0 && h.answered >= h.unansweredAt {
		h.unansweredAt = 0
	}
}

// beat decides whether a heartbeat is due, and keeps the account of those that were asked for.
func (h *Health) beat(now time.Duration, v Vitals, late bool) bool {
	if v.Busy || v.InFlight > 0 {
		h.busyAt, h.busy = now, true
	}
	active := h.busy && now-h.busyAt <= h.cfg.Linger
	began := active && !h.active
	if began {
		h.activeFrom = now
	}
	h.active = active
	if !began && !late && !h.urged && now < h.beatDue(v) {
		return false
	}
	h.beatAt, h.urged = now, false
	if h.unansweredAt == 0 {
		// At time 0 a beat would look like none.
		h.unansweredAt = max(now, 1)
	}
	return true
}

// beatDue is when the next beat is due. On an idle lane one end's are enough: who hears them in time only answers, and leaves it to the
// other to miss an answer.
func (h *Health) beatDue(v Vitals) time.Duration {
	due := h.beatAt + h.interval()
	if !h.active && h.cause == nil && v.Asked > 0 && v.RTT > 0 {
		due = max(due, v.Asked+h.interval()*5/4)
	}
	return due
}

// together moves a look at an idle lane to the end of its slot: those of a node fall together, and one wake-up serves many.
func (h *Health) alignIdle(t time.Duration) time.Duration {
	slot := h.cfg.IdleBeat / 16
	return t + (slot-t%slot)%slot
}

// interval is the time between beats now.
func (h *Health) interval() time.Duration {
	if h.active || h.cause != nil {
		return h.cfg.Beat
	}
	if h.keepalive {
		return h.cfg.ProcessBeat
	}
	return h.cfg.IdleBeat
}

// limit is how long a lane may be silent.
func (h *Health) limit(v Vitals, active bool) time.Duration {
	beat := h.cfg.Beat
	if !active {
		beat = h.cfg.IdleBeat
	}
	if v.RTT <= 0 {
		return min(max(h.cfg.Unmeasured, beat), h.cfg.Ceiling)
	}
	ceiling := h.cfg.Ceiling
	if v.RTT > ceiling || v.Jitter > ceiling {
		return ceiling
	}
	floor := h.cfg.Floor << h.caution.level
	if v.Probing {
		floor = max(floor, h.cfg.Unmeasured)
	}
	return min(max(4*(v.RTT+4*v.Jitter)+beat, floor), ceiling)
}

// deadline is when the lane becomes suspect if nothing is answered until then; symptom 0: never, as nothing is asked.
func (h *Health) deadline(v Vitals, limit time.Duration) (time.Duration, Symptom) {
	var at time.Duration
	var symptom Symptom
	soonest := func(t time.Duration, s Symptom) {
		if symptom == 0 || t < at {
			at, symptom = t, s
		}
	}
	if v.OldestPing > 0 {
		since := h.extendWhileReceiving(v, h.silentSince(v, NoAnswer), limit)
		if h.active {
			// Pings of an idle lane were sent under the idle limit: the short one counts from when work began.
			soonest(min(max(since, h.activeFrom)+limit, since+h.limit(v, false)), NoAnswer)
		} else {
			soonest(since+limit, NoAnswer)
		}
	}
	if h.unansweredAt > 0 {
		soonest(h.extendWhileReceiving(v, max(h.silentSince(v, NoRoom), h.activeFrom), limit)+2*limit, NoRoom)
	}
	if v.InFlight > 0 {
		soonest(h.silentSince(v, NoProgress)+time.Duration(h.cfg.Stall)*limit, NoProgress)
	}
	return at, symptom
}

// patient moves the moment that silence counts from to when bytes last came: an answer may wait behind them.
func (h *Health) extendWhileReceiving(v Vitals, since, limit time.Duration) time.Duration {
	return max(since, min(v.Heard, since+time.Duration(h.cfg.Stall-1)*limit))
}

// silentSince is the moment that a symptom counts from.
func (h *Health) silentSince(v Vitals, s Symptom) time.Duration {
	switch s {
	case NoRoom:
		return max(h.unansweredAt, h.answeredAt, h.timeoutsFrom)
	case NoProgress:
		return max(h.movedAt, h.timeoutsFrom)
	case NoAnswer, NoCarrier, Unheard:
	}
	return max(v.OldestPing, h.answeredAt, h.timeoutsFrom)
}

// acquit ends a suspicion once the lane has shown what it was missed for. Only something sent since counts where the
// suspicion rests on other grounds than silence.
func (h *Health) clearIfRecovered(now time.Duration, v Vitals) {
	var cleared bool
	switch h.cause.Symptom {
	case NoCarrier:
		cleared = v.Answered > h.suspectedAt
	case NoProgress:
		cleared = h.movedAt > h.suspectedAt
	case NoAnswer, NoRoom, Unheard:
		cleared = h.answeredAt > h.suspectedAt
	}
	if cleared {
		if h.cause.Limit > 0 && now-h.suspectedAt <= time.Duration(h.cfg.Stall)*h.cause.Limit {
			h.caution = h.caution.afterFalseAlarm(now)
		}
		h.cause = nil
		h.timeoutsFrom, h.rechecked = now, false
	}
}

// rampStart is the share that a rail gets when it comes back.
const rampStart = 0.1

// Ramp is the least time that a returning rail is reported as in Probation. The zero Ramp is none. The share of the traffic that the
// rail really gets is the Weight in its endpoint's [Status].
type Ramp struct{ From, For time.Duration }

// Weight grows evenly from 0.1 at From to 1 at From+For.
func (r Ramp) Weight(now time.Duration) float64 {
	gone := now - r.From
	if r.For <= 0 || gone >= r.For {
		return 1
	}
	if gone <= 0 {
		return rampStart
	}
	return rampStart + (1-rampStart)*float64(gone)/float64(r.For)
}
