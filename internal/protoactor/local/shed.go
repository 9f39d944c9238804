package local

import (
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
)

// This file decides whether a request has waited too long for a busy actor. The request decides whether its caller would learn of that.

// load tells the time in which an actor was busy from other waits.
type load struct {
	// The latest start, which includes a grain's ClusterInit. The first has begun at time 0. Owner: the actor's goroutine.
	startBegan, startEnded peerclock.Time

	decoding atomic.Int32 // the actor's calls that are being decoded
	decoded  atomic.Int64 // when the latest of them was finished, as a peerclock.Time
}

func (o *load) beginStart() {
	o.startBegan = peerclock.Now()
	o.startEnded = 0
}

func (o *load) endStart() {
	if o.startBegan > o.startEnded {
		o.startEnded = peerclock.Now()
	}
}

// busySince returns the time since which the actor has been busy for that long, not counting its start.
func (o *load) busySince(length time.Duration) peerclock.Time {
	since := peerclock.Now() - peerclock.Time(length)
	if since < o.startEnded {
		since -= o.startEnded - o.startBegan
	}
	return since
}

// ShedAfter gives the actors of some props a wait limit, unless that is 0.
func ShedAfter(limit time.Duration) actor.PropsOption {
	return protoactor.WithWaitLimit(limit, func(c actor.Context) {
		if l := followSelf(c); l != nil {
			l.load.startEnded = peerclock.Now()
		}
	})
}

// shed refuses a request that has waited for longer than the actor's WaitLimit, and reports whether it has.
func (l *Life) shed(request Request, message any) bool {
	switch actor.UnwrapEnvelopeMessage(message).(type) {
	case actor.SystemMessage, actor.AutoReceiveMessage:
		return false
	case actor.MessageBatch: // it follows its contents, which have run
		return false
	}
	return request.Shed(l.load.busySince(l.WaitLimit), l)
}

// CountRefusal implements Shedder. The count is never behind what callers have seen.
func (l *Life) CountRefusal() { Incidents.Shed(l.System, l.Self.Id) }

// Decoder follows the decoding of the large calls to an actor that has a wait limit.
type Decoder struct{ life *Life }

// DecoderOf reports false unless the process is such an actor. It may be called in any goroutine.
func DecoderOf(process actor.Process) (Decoder, bool) {
	l := follow(process)
	return Decoder{l}, l != nil && l.WaitLimit > 0
}

// Overdue reports whether a call has waited too long for a decoder, while that was at work for the same actor.
func (d Decoder) Overdue(waited time.Duration) bool {
	o := &d.life.load
	arrived := peerclock.Now() - peerclock.Time(waited)
	return waited > d.life.WaitLimit && (o.decoding.Load() > 0 || peerclock.Time(o.decoded.Load()) > arrived)
}

// Begin precedes the decoding of a call.
func (d Decoder) Begin() { d.life.load.decoding.Add(1) }

// End follows it.
func (d Decoder) End() {
	d.life.load.decoded.Store(int64(peerclock.Now()))
	d.life.load.decoding.Add(-1)
}
