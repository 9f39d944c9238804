package endpoint

import (
	"context"
	"errors"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/peerclock"
	"railyard/wire"
)

// Peer is an Endpoint as its Host sees it. It keeps the Host's methods off the type that applications get. It is safe for concurrent use.
type Peer struct{ e *Endpoint }

// PeerOf returns the Host's view of an endpoint.
func PeerOf(e *Endpoint) Peer { return Peer{e} }

// Outbox returns the session's outbox, for its receipts.
func (p Peer) Outbox() *outbound.Outbox { return p.e.outbox }

// Reach returns nil unless the session is silent. It then dials the peer anew, and returns why that fails.
func (p Peer) Reach(ctx context.Context) error {
	if !p.e.silent() {
		return nil
	}
	_, err := p.e.m.locator.FindNode(ctx, p.e.address, p.e.address)
	return err
}

// agreed reports whether the first handshake has succeeded.
func (e *Endpoint) agreed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.s.Agreed()
}

// Supervision returns how many timer ticks and health checks the session has had, and how many pings and recalls it has sent.
func (p Peer) Supervision() (checks, pings, recalls uint64) {
	p.e.inspect(func() {
		checks = p.e.checks
		pings, recalls = p.e.s.Supervision()
	})
	return checks, pings, recalls
}

// PeerIncarnation identifies the peer's process.
func (p Peer) PeerIncarnation() wire.NodeID {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return p.e.hs.PeerIncarnation()
}

// PeerClock returns the offset of the peer's clock. It is not nil once the peer has delivered a message.
func (p Peer) PeerClock() *peerclock.Offset {
	o := p.e.peerClock.Load()
	if o == nil {
		p.e.inspect(func() { o = p.e.hs.PeerClock() })
		p.e.peerClock.Store(o)
	}
	return o
}

// Send sends in this session without waiting; it fails once the endpoint has ended. If a sender that can wait is ahead of the
// rails, caughtUp is closed when they have caught up. It should wait for that, for at most outbound.MaxPause.
func (p Peer) Send(m *outbound.Message) (caughtUp <-chan struct{}, err error) {
	caughtUp, err = p.e.trySend(m)
	if err != nil && errors.Is(err, outbound.ErrStopped) {
		err = p.e.Err()
	}
	return caughtUp, err
}

// Consumed returns n bytes of the window to the peer.
//
// It takes the lock only for each sixteenth of the window. Smaller amounts reach the session with the next release of the lock.
func (p Peer) Consumed(n uint64) {
	if e := p.e; e.consumed.Add(n) >= e.m.cfg.Session.Window/16 {
		e.mu.Lock()
		e.release()
	}
}

// ReturnMark sends the payload of a credit mark back to the peer.
func (p Peer) ReturnMark(payload []byte) {
	p.e.locked(func(now time.Duration) { p.e.outbox.ReturnMark(now, payload) })
}

// ReportStep returns after how many bytes an actor's progress is worth reporting.
func (p Peer) ReportStep() uint64 { return outbound.ReportStep(p.e.m.cfg.Session.Window) }

// Responds sends a heartbeat on every rail, and reports whether the peer is heard before ctx ends. It does not wait for a Silent peer.
func (p Peer) Responds(ctx context.Context) bool {
	e := p.e
	asked := e.m.now()
	e.probeRails()
	err := e.waitUntil(ctx, whenever(func() bool { return e.s.Silent() || e.s.HeardSince(asked) }))
	return err == nil && !p.Silent()
}
