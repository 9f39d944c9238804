package endpoint

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// RefusedError is a handshake that the peer, or this side, has refused.
type RefusedError struct {
	// Peer is the other node. Code and Reason explain the refusal.
	Peer   string
	Code   wire.RefusalCode
	Reason string
}

// Error names the node and the reason.
func (r *RefusedError) Error() string {
	return fmt.Sprintf("node %s refused the rail: %s (%s)", r.Peer, r.Code, r.Reason)
}

// stranger tells whether it was who the caller is, or what it speaks, that did not do.
func (r *RefusedError) stranger() bool {
	return r.Code == wire.RefusalCode_UNAUTHENTIC || r.Code == wire.RefusalCode_INSECURE || r.Code == wire.RefusalCode_VERSION
}

// FailureClass implements rail.Classed: refusals are worth another try, unless they are about identity or version.
func (r *RefusedError) FailureClass() supervision.Class {
	switch r.Code {
	case wire.RefusalCode_VERSION:
		return supervision.Peer
	default:
		return supervision.Transient
	}
}

// pendingKey names a generation that is joined and not yet attached.
type pendingKey struct {
	rail       wire.RailID
	generation wire.Generation
}

// pendingLink takes the link that Join or accept has made. Called with the lock held.
func (e *Endpoint) pendingLink(id wire.RailID, g wire.Generation) *link {
	k := pendingKey{id, g}
	l := e.pending[k]
	delete(e.pending, k)
	return l
}

func (e *Endpoint) dropPending(id wire.RailID, g wire.Generation) {
	delete(e.pending, pendingKey{id, g})
}

// newLink makes the link of a generation that both ends have agreed on.
func (e *Endpoint) newLink(id wire.RailID, g wire.Generation, sums bool) *link {
	l := &link{e: e, sums: sums}
	e.mu.Lock()
	e.pending[pendingKey{id, g}] = l
	e.mu.Unlock()
	return l
}

// join is the dialer's handshake.
func (e *Endpoint) join(ctx context.Context, id wire.RailID, g wire.Generation, conn rail.Conn) (rail.Link, error) {
	l, err := e.shakeHands(ctx, id, g, conn)
	if err != nil {
		e.m.doubt(e.address, err)
	}
	return l, err
}

func (e *Endpoint) shakeHands(ctx context.Context, id wire.RailID, g wire.Generation, conn rail.Conn) (rail.Link, error) {
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return nil, fmt.Errorf("handshake with %s: %w", e.address, err)
		}
	}
	greeted, err := e.m.hear(conn, hostOf(e.address), e.mustSecure())
	if err != nil {
		return nil, fmt.Errorf("waiting for the handshake of %s at %s: %w", e.address, conn.RemoteAddr(), err)
	}
	if err := e.checkChallenge(greeted.challenge); err != nil {
		return nil, err
	}
	if err := e.displace(ctx, id, g); err != nil {
		return nil, err
	}
	hello, err := e.hello(id, g, greeted, conn)
	if err != nil {
		return nil, err
	}
	answer, err := e.exchange(conn, hello)
	if err != nil {
		return nil, err
	}
	confirm, err := e.takeAnswer(greeted, hello, answer)
	if err != nil {
		return nil, err
	}
	l := e.newLink(id, g, session.Checksums(greeted.challenge, hello))
	if err := writeHandshake(conn, wire.KindConfirm, confirm); err != nil {
		e.mu.Lock()
		e.dropPending(id, g)
		e.mu.Unlock()
		return nil, fmt.Errorf("confirming a rail to %s: %w", e.address, err)
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, fmt.Errorf("rail to %s: %w", e.address, err)
	}
	return l, nil
}

// checkChallenge sees whether the node at the other end is the one that is meant.
func (e *Endpoint) checkChallenge(c *wire.Challenge) error {
	if c.GetVersion() < 1 {
		return &RefusedError{Peer: e.address, Code: wire.RefusalCode_VERSION, Reason: "invalid wire version 0"}
	}
	if c.GetNode() != e.address {
		return &RefusedError{Peer: e.address, Code: wire.RefusalCode_WRONG_NODE,
			Reason: fmt.Sprintf("this address belongs to node %s", c.GetNode())}
	}
	id, err := wire.ParseNodeID(c.GetIncarnation())
	if err != nil {
		return err
	}
	gone := false
	greeting := session.Stranger
	e.look(func() {
		if gone = !e.hs.opener; gone {
			return
		}
		greeting = e.s.Greet(e.hs.agreed, e.hs.incarnation, id)
		if !e.hs.agreed {
			e.hs.incarnation, e.hs.peerName = id, c.GetName()
		}
	})
	if gone { // it greets a dial of the session that we have given up: about the peer's own it says nothing
		return &RefusedError{Peer: e.address, Code: wire.RefusalCode_BUSY, Reason: "the session was abandoned during the dial"}
	}
	switch greeting {
	case session.Meant:
		return nil
	case session.Restarted:
		e.root.Send(e.pid, &peerRestarted{})
	case session.Stranger: // the one that we know is still heard of (rule 8)
	}
	return fmt.Errorf("node %s has a new incarnation: %w", e.address, rma.ErrPeerRestarted)
}

// stillBeats is for how many beats an old connection must stay silent after the peer has answered on a new one: a peer that was
// stopped, on a busy machine, may get to the old one later.
const stillBeats = 4

// displace fences the rail's older generations, once a silent one has stayed silent for some more beats (rule 6), and waits
// until their counts are fixed.
func (e *Endpoint) displace(ctx context.Context, id wire.RailID, g wire.Generation) error {
	nonce := e.m.now()
	var old *session.Generation
	var before session.Vitals
	alive, reserved := false, false
	e.look(func() {
		old = e.s.Lane(id).Current()
		if alive = old != nil && !old.Fenced(); alive {
			before = old.Vitals()
		}
	})
	if alive {
		select {
		case <-time.After(stillBeats * e.m.beat()):
		case <-ctx.Done():
			return fmt.Errorf("rail to %s: %w", e.address, ctx.Err())
		}
		spoke := false
		e.look(func() { spoke = old.Revived(nonce, before) })
		if spoke {
			return rail.ErrNotNeeded
		}
	}
	e.look(func() { reserved = e.hs.opener && e.s.Lane(id).Reserve(g) })
	if !reserved {
		return fmt.Errorf("generation %d of rail %d to %s: %w", g, id, e.address, rail.ErrSuperseded)
	}
	return e.fenceOlder(ctx, id, g)
}

// fenceOlder cuts off a rail's generations below g and waits until no socket call of theirs is in progress.
func (e *Endpoint) fenceOlder(ctx context.Context, id wire.RailID, g wire.Generation) error {
	for {
		var calm <-chan struct{}
		quiet := false
		e.locked(func(now time.Duration) {
			calm = e.signals.calm
			quiet = e.s.Lane(id).FenceOlder(now, g, session.ErrReplaced)
		})
		if quiet {
			return nil
		}
		select {
		case <-calm:
		case <-e.signals.down:
			return e.Err()
		case <-ctx.Done():
			return fmt.Errorf("waiting for the old connection of rail %d to %s to end: %w", id, e.address, ctx.Err())
		}
	}
}

func (e *Endpoint) hello(id wire.RailID, g wire.Generation, with *greeting, conn rail.Conn) (h *wire.Hello, err error) {
	c := with.challenge
	e.mu.Lock()
	defer e.unlock()
	if err := e.over(); err != nil {
		return nil, err
	}
	if !e.hs.opener {
		return nil, &RefusedError{Peer: e.address, Code: wire.RefusalCode_BUSY, Reason: "superseded by the peer's session"}
	}
	err = errBroken //nolint:wastedassign // what it gives where this has a bug: release recovers
	local, remote, pinned := e.railEnds(id)
	h = &wire.Hello{
		Features: e.m.offer(conn), Node: e.m.address, Incarnation: e.m.incarnation[:], Name: e.m.cfg.Name,
		Challenge: c.GetNonce(), Nonce: make([]byte, wire.NonceSize), Target: e.address, TargetIncarnation: c.GetIncarnation(),
		Session: bytes.Clone(e.hs.id[:]), Epoch: 1, First: !e.hs.agreed, Rail: uint32(id), Generation: uint64(g),
		Local: local, Remote: remote, Devices: e.m.nics.Snapshot().Devices,
		Fenced: wire.FencedOf(e.s.Fenced()), Window: e.s.Config().Window, MaxMessage: e.s.Config().MaxMessage,
	}
	e.m.random(h.Nonce)
	e.m.cfg.offer.Hello(c, h)
	h.Pinned = pinned && feature.Agree(c, h).Features.Has(feature.Paths)
	if h.First && len(e.m.cfg.Secret) == 0 {
		h.Token = e.hs.token
	}
	h.Mac = session.HelloProof(with.channel.proof(e.hs.key), c, h)
	e.hs.said = true
	return h, nil
}

// exchange says the hello and hears the answer.
func (e *Endpoint) exchange(conn rail.Conn, hello *wire.Hello) (*wire.Answer, error) {
	if err := writeHandshake(conn, wire.KindHello, hello); err != nil {
		return nil, fmt.Errorf("hello to %s: %w", e.address, err)
	}
	answer := &wire.Answer{}
	if err := wire.ReadHandshake(conn, wire.KindAnswer, answer); err != nil {
		return nil, fmt.Errorf("no handshake response from %s (check that the secrets match): %w", e.address, err)
	}
	return answer, nil
}

// takeAnswer checks the answer and takes over what it says.
func (e *Endpoint) takeAnswer(with *greeting, h *wire.Hello, a *wire.Answer) (*wire.Confirm, error) {
	c := with.challenge
	e.mu.Lock()
	key, given := with.channel.proof(e.hs.key), !bytes.Equal(h.GetSession(), e.hs.id[:])
	e.mu.Unlock()
	if given { // for the peer's own, while the answer was on its way: its proof is made with a key that is gone
		return nil, fmt.Errorf("rail to %s, whose session superseded ours: %w", e.address, rail.ErrSuperseded)
	}
	if a.GetCode() != wire.RefusalCode_OK {
		refused := &RefusedError{Peer: e.address, Code: a.GetCode(), Reason: a.GetReason()}
		if session.SameProof(a.GetMac(), session.AnswerProof(key, c, h, a)) {
			e.believe(h, a.GetCode())
		}
		return nil, refused
	}
	if !bytes.Equal(a.GetNonce(), h.GetNonce()) || !session.SameProof(a.GetMac(), session.AnswerProof(key, c, h, a)) {
		return nil, &RefusedError{Peer: e.address, Code: wire.RefusalCode_UNAUTHENTIC,
			Reason: "response failed authentication (check that the secrets match)"}
	}
	list, err := wire.RetiredOf(a.GetFenced())
	if err != nil {
		return nil, err
	}
	union, err := e.agree(with, h, a, list)
	if err != nil {
		return nil, err
	}
	confirm := &wire.Confirm{Fenced: wire.FencedOf(union), Paths: e.answerReceived(h, a)}
	confirm.Mac = session.ConfirmProof(key, c, h, confirm)
	return confirm, nil
}

// believe does what follows from a refusal that the peer has proved to be its own.
func (e *Endpoint) believe(h *wire.Hello, code wire.RefusalCode) {
	switch code {
	case wire.RefusalCode_UNKNOWN_SESSION:
		e.root.Send(e.pid, &sessionLost{id: h.GetSession()})
	case wire.RefusalCode_SHUTTING_DOWN:
		e.root.Send(e.pid, &peerLeaves{})
	default: // another attempt may meet with something else
	}
}

// agree takes over an answer that was checked.
func (e *Endpoint) agree(with *greeting, h *wire.Hello, a *wire.Answer, list []wire.Retired) (union []wire.Retired, err error) {
	e.mu.Lock()
	defer e.release()
	if err := e.over(); err != nil || !e.hs.opener {
		return nil, join(rail.ErrSuperseded, err)
	}
	err = errBroken //nolint:wastedassign // what it gives where this has a bug: release recovers
	if !e.hs.agreed {
		e.hs.agreed, e.hs.agreedAt, e.secured = true, e.m.now(), with.channel != nil
		e.s.SetProtocol(feature.Agree(with.challenge, h))
		e.s.SetPeerLimits(a.GetWindow(), a.GetMaxMessage())
	}
	union, err = e.s.ExchangeFenced(e.m.now(), list)
	return union, err
}

func writeHandshake(conn rail.Conn, k wire.Kind, m proto.Message) error {
	b, err := wire.AppendHandshake(nil, k, m)
	if err != nil {
		return err
	}
	_, err = conn.Write(b)
	return err
}
