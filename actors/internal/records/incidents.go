package records

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/internal/base/cause"
	"railyard/internal/base/escape"
	"railyard/rma"
	"railyard/snapshot"
)

// This file counts a node's lost messages, shed calls and restarted actors, and logs losses, overloads and panics. Its tables have a fixed
// size, and its timer runs only for a minute after an incident.

// Replies stands for all calls and futures as the target of a loss. Each has an id of its own.
const Replies = "(replies)"

// warnings has a message for each cause, so that the rate limit of one does not hide another.
var warnings = map[snapshot.LossCause]string{
	snapshot.LostNoCredit:     "messages lost: no credit, because the actor or its node is too slow",
	snapshot.LostUnreachable:  "messages lost: the actor's node is unreachable",
	snapshot.LostSessionEnded: "messages lost, or not confirmed: the session ended",
	snapshot.LostInvalid:      "messages lost: they cannot be encoded, or are too large",
	snapshot.LostRefused:      "messages lost: the actor's node refused them",
	snapshot.LostNoActor:      "messages lost: the actor does not exist",
	snapshot.LostMailboxFull:  "messages lost: the actor's mailbox is full, and drops them",
}

// CauseOf classifies the error of a message that was not sent, or not confirmed. It does not know the peer's refusals.
func CauseOf(err error) snapshot.LossCause {
	is := func(kind error) bool { return errors.Is(err, kind) }
	switch {
	case is(rma.ErrOutcomeUnknown):
		return snapshot.LostSessionEnded
	case is(rma.ErrWindowFull) && !is(rma.ErrNoRoute):
		return snapshot.LostNoCredit
	case is(rma.ErrNoRoute), is(rma.ErrLimit), is(cause.ErrUnreached):
		return snapshot.LostUnreachable
	case is(rma.ErrEndpointDown), is(rma.ErrPeerRestarted), is(rma.ErrShutdown):
		return snapshot.LostSessionEnded
	}
	return snapshot.LostInvalid
}

// Loss identifies a row of snapshot.Actors.Losses.
type Loss struct {
	Actor, Peer string
	Inbound     bool
	Cause       snapshot.LossCause
}

// Incidents has the incidents of one node. It is safe for concurrent use.
type Incidents struct {
	log *zap.Logger

	summarizing sync.Mutex // held while a summary is written, so that none follows Close

	mu sync.Mutex
	// Owner of the rest: mu.
	lost      map[snapshot.LossCause]uint64
	lostTotal uint64
	losses    tally[Loss]
	restarted uint64
	restarts  tally[string]
	panicked  uint64
	panics    tally[panicKind]
	shed      uint64
	overloads tally[string]
	summary   summary
}

// NewIncidents returns an empty log.
func NewIncidents(log *zap.Logger) *Incidents {
	l := &Incidents{log: log, lost: make(map[snapshot.LossCause]uint64), losses: make(tally[Loss]), restarts: make(tally[string])}
	l.panics = make(tally[panicKind])
	l.overloads = make(tally[string])
	for cause := range warnings { // an alert cannot see the first value of a series
		l.lost[cause] = 0
	}
	return l
}

// Lost counts a message. The first of its kind is logged at once, and the others in the next summary. err may be nil.
func (l *Incidents) Lost(loss Loss, err error) {
	loss.Actor, loss.Peer = escape.Cut(loss.Actor), escape.Cut(loss.Peer)
	l.mu.Lock()
	l.lost[loss.Cause]++
	l.lostTotal++
	e := l.losses.add(loss, l.lostTotal, time.Now())
	first := e.count == 1
	refresh := first || e.count == e.logged+1
	l.summary.noteLoss(e)
	l.scheduleSummary()
	l.mu.Unlock()
	if !refresh {
		return
	}
	text := ""
	if err != nil {
		text = describe(err)
		l.setText(e, text)
	}
	if first {
		l.logLoss(loss, 1, text)
	}
}

// LostMany is Lost for several messages.
func (l *Incidents) LostMany(loss Loss, count uint64, err error) {
	l.Lost(loss, err)
	if count <= 1 {
		return
	}
	loss.Actor, loss.Peer = escape.Cut(loss.Actor), escape.Cut(loss.Peer)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost[loss.Cause] += count - 1
	l.lostTotal += count - 1
	e := l.losses.add(loss, l.lostTotal, time.Now())
	e.count += count - 2
	l.summary.noteLoss(e)
	l.scheduleSummary()
}

func (l *Incidents) logLoss(loss Loss, count uint64, text string) {
	peer := "to"
	if loss.Inbound {
		peer = "from"
	}
	fields := []zap.Field{
		zap.String("actor", loss.Actor), zap.String(peer, loss.Peer), zap.String("cause", string(loss.Cause)), zap.Uint64("count", count),
	}
	if text != "" {
		fields = append(fields, zap.String("error", text))
	}
	l.log.Warn(warnings[loss.Cause], fields...)
}

// Restarted counts the restart of an actor.
func (l *Incidents) Restarted(actor string, reason any) {
	text := describe(reason)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.restarted++
	l.restarts.add(actor, l.restarted, time.Now()).text = text
}

// describe returns the text of an error or a panic. It may run the application's code, so it is called without the lock.
func describe(value any) string {
	switch value.(type) {
	case error, string, fmt.Stringer:
		return fmt.Sprintf("%.512s", value)
	}
	if v := reflect.ValueOf(value); v.CanInt() || v.CanUint() || v.CanFloat() || v.Kind() == reflect.String {
		return fmt.Sprintf("%.512s", fmt.Sprint(value))
	}
	return fmt.Sprintf("a value of type %T", value) // its fields may be in use, or private
}

func (l *Incidents) setText(e *entry, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.text = text
}

// Report returns the losses, the restarts and the overloads.
func (l *Incidents) Report() snapshot.Actors {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	a := snapshot.Actors{Lost: maps.Clone(l.lost), Losses: []snapshot.Loss{}, Restarted: l.restarted, Restarts: []snapshot.Restart{}}
	for _, k := range l.losses.worst(now) {
		e := l.losses[k]
		a.Losses = append(a.Losses,
			snapshot.Loss{Actor: k.Actor, Peer: k.Peer, Inbound: k.Inbound, Cause: k.Cause, Count: e.count, Last: e.last, Error: e.text})
	}
	for _, actor := range l.restarts.worst(now) {
		e := l.restarts[actor]
		a.Restarts = append(a.Restarts, snapshot.Restart{Actor: actor, Count: e.count, Last: e.last, Reason: e.text})
	}
	a.Shed = l.shed
	for _, actor := range l.overloads.worst(now) {
		e := l.overloads[actor]
		a.Overloads = append(a.Overloads, snapshot.Overload{Actor: actor, Count: e.count, Last: e.last})
	}
	return a
}
