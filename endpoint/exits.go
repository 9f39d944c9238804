package endpoint

import (
	"sync/atomic"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/endpoint/internal/locate"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// This file checks whether all addresses of a silent peer refuse connections, as they do once its process has exited.

// exitInterval is the pause between two checks of whether a silent peer refuses connections.
const exitInterval = 200 * time.Millisecond

var errExited = cause.New("connection refused: the peer's process seems to have exited",
	locate.ErrAllRefused, rma.ErrNoRoute, rma.ErrEndpointDown)

// refusalChecks is the state of the goroutine that checks. Its results go to package presence.
type refusalChecks struct {
	wanted  atomic.Bool // a shutdown or a caller has asked for checks; Config.EndOnRefusal always does
	running atomic.Bool
}

func (c *refusalChecks) want() { c.wanted.Store(true) }

// begin reports whether the caller may run the checks. It then calls end when the silence is over.
func (c *refusalChecks) begin() bool { return c.running.CompareAndSwap(false, true) }

func (c *refusalChecks) end() { c.running.Store(false) }

// wantRefusalChecks has the peer checked whenever it is silent.
func (e *Endpoint) wantRefusalChecks() {
	e.refusalChecks.want()
	e.checkForRefusals()
}

// checkForRefusals checks a silent peer, if that is wanted.
func (e *Endpoint) checkForRefusals() {
	always := e.m.cfg.EndOnRefusal
	if !always && !e.refusalChecks.wanted.Load() || !e.silent() || !e.refusalChecks.begin() {
		return
	}
	e.m.track(func() {
		if always {
			e.sleepUntil(e.m.now() + exitInterval)
		}
		for e.silent() {
			found, err := e.findPeer(e.address)
			outcome := outcomeOfError(err)
			if found.Starting { // the next process, which no rail has reached yet
				outcome = presence.Declined
			}
			e.inspect(func() { e.outbox.Peer().Checked(e.m.now(), outcome) })
			e.endIfGone(err)
			if !e.sleepUntil(e.m.now() + exitInterval) {
				return
			}
		}
		e.refusalChecks.end()
		e.checkForRefusals() // it may have fallen silent again while the flag was still set
	})
}

// failIfExited ends the wait of a reply whose caller's process is gone.
func (e *Endpoint) failIfExited(w *outbound.Waiter) {
	if !e.silent() {
		return
	}
	e.wantRefusalChecks()
	e.withOutbox(func(now time.Duration) {
		if now >= e.deadline(presence.Reply) {
			e.outbox.Fail(now, w, cause.Mark(errExited, rma.ErrWindowFull))
		}
	})
}
