// Package incidents counts a node's lost messages and restarted actors, and logs the losses.
//
// Owner: a node owns one Log. It has no goroutine or timer, and its tables have a fixed size.
package incidents

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/rma"
	"railyard/snapshot"
)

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
	case is(rma.ErrNoRoute), is(rma.ErrLimit):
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

// Log has the incidents of one node. It is safe for concurrent use.
type Log struct {
	log *zap.Logger

	mu sync.Mutex
	// Owner of the rest: mu.
	lost      map[snapshot.LossCause]uint64
	lostTotal uint64
	losses    tally[Loss]
	restarted uint64
	restarts  tally[string]
}

// New returns an empty log.
func New(log *zap.Logger) *Log {
	l := &Log{log: log, lost: make(map[snapshot.LossCause]uint64), losses: make(tally[Loss]), restarts: make(tally[string])}
	for cause := range warnings { // an alert cannot see the first value of a series
		l.lost[cause] = 0
	}
	return l
}

// Lost counts a message. The first of its kind is logged at once, and while more follow, their count once a minute. err may be nil.
func (l *Log) Lost(loss Loss, err error) {
	l.mu.Lock()
	l.lost[loss.Cause]++
	l.lostTotal++
	e, due := l.losses.add(loss, l.lostTotal, time.Now())
	count := e.count
	l.mu.Unlock()
	if !due {
		return
	}
	peer := "to"
	if loss.Inbound {
		peer = "from"
	}
	if err != nil {
		l.describe(e, err)
	}
	l.log.Warn(warnings[loss.Cause], zap.String("actor", loss.Actor), zap.String(peer, loss.Peer), zap.String("cause", string(loss.Cause)),
		zap.Uint64("count", count), zap.Error(err))
}

// Restarted counts the restart of an actor. Protoactor has logged the panic.
func (l *Log) Restarted(actor string, reason any) {
	l.mu.Lock()
	l.restarted++
	e, _ := l.restarts.add(actor, l.restarted, time.Now())
	l.mu.Unlock()
	l.describe(e, reason)
}

// describe sets an entry's text. Formatting may run the application's code, so it happens without the lock.
func (l *Log) describe(e *entry, value any) {
	var text string
	switch value.(type) {
	case error, string, fmt.Stringer:
		text = fmt.Sprintf("%.512s", value)
	default: // its fields may be in use, or private
		text = fmt.Sprintf("a value of type %T", value)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.text = text
}

// Report returns the losses and the restarts.
func (l *Log) Report() snapshot.Actors {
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
	return a
}
