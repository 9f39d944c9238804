package endpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/locate"
	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file has the connections to a peer that do not become rails. The simplest reads the greeting and hangs up. A probe hello goes
// further: it proves the session's key, delivers a path report, and has its padding echoed. Either end may send one.

// maxProbing bounds the probes and searches that a node runs at once, for all peers.
const maxProbing = 512

// withProbeSlot calls f once the node has capacity for another probe, unless the endpoint ends first.
func (e *Endpoint) withProbeSlot(f func()) {
	select {
	case e.m.probing <- struct{}{}:
		defer func() { <-e.m.probing }()
		f()
	case <-e.signals.down:
	}
}

// probePath finds out whether the peer answers on a path.
func (e *Endpoint) probePath(d paths.Dial) paths.Result {
	result := paths.Failed
	e.withProbeSlot(func() {
		asked := e.m.now()
		c, err := e.m.locator.Ask(e.m.ctx, d, e.address)
		e.log.Debug("path probed", zap.String("local", d.From), zap.String("pinned", d.NIC), zap.String("remote", d.To), zap.Error(err))
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			result = paths.Refused
		case err == nil && e.recognize(c, asked):
			result = paths.Reached
		}
	})
	return result
}

// recognize reports whether a greeting, asked for at the given time, is from the session's peer. If it is from a new incarnation and
// the old one is silent, the endpoint ends (rule 8).
func (e *Endpoint) recognize(c locate.Contact, asked time.Duration) bool {
	greeting := session.Stranger
	e.look(func() {
		if c.Node == e.address && e.hs.agreed && asked >= e.hs.agreedAt {
			greeting = e.s.Greet(true, e.hs.incarnation, c.Incarnation)
		}
	})
	if greeting == session.Restarted {
		e.root.Send(e.pid, &peerRestarted{})
	}
	return greeting == session.Meant
}

// sendProbe sends a probe hello, and returns the time until its answer.
func (e *Endpoint) sendProbe(ctx context.Context, d paths.Dial, report []byte, padding int) (rtt time.Duration, err error) {
	m := e.m
	err = m.locator.WithConn(ctx, d, func(conn rail.Conn) error {
		greeted, err := m.hear(conn, hostOf(e.address), e.mustSecure())
		if err != nil {
			return err
		}
		c := greeted.challenge
		h := &wire.Hello{
			Features: m.offer(conn), Node: m.address, Incarnation: m.incarnation[:], Challenge: c.GetNonce(),
			Nonce: make([]byte, wire.NonceSize), Target: e.address, Probe: true, Paths: report, Padding: make([]byte, padding),
		}
		m.random(h.Nonce)
		m.cfg.offer.Hello(c, h)
		e.mu.Lock()
		key := greeted.channel.proof(e.hs.key)
		h.Session, h.TargetIncarnation = bytes.Clone(e.hs.id[:]), bytes.Clone(e.hs.incarnation[:])
		e.mu.Unlock()
		// Without the feature the proof would not cover Probe, and the hello could pass for a rail's.
		if !bytes.Equal(c.GetIncarnation(), h.TargetIncarnation) || !feature.Agree(c, h).Features.Has(feature.Paths) {
			return fmt.Errorf("another process (%q) answers at %s", c.GetNode(), d.To)
		}
		h.Mac = session.HelloProof(key, c, h)
		sent := m.now()
		answer, err := e.exchange(conn, h)
		if rtt = m.now() - sent; err != nil {
			return err
		}
		if !session.SameProof(answer.GetMac(), session.AnswerProof(key, c, h, answer)) {
			return &RefusedError{Peer: e.address, Code: wire.RefusalCode_UNAUTHENTIC, Reason: "its answer to a probe has no valid proof"}
		}
		if answer.GetCode() != wire.RefusalCode_OK {
			e.believe(h, answer.GetCode())
			return &RefusedError{Peer: e.address, Code: answer.GetCode(), Reason: answer.GetReason()}
		}
		return nil
	})
	return rtt, err
}

// isProbe reports whether the hello is a probe hello.
func (a *acceptance) isProbe() bool {
	return a.h.GetProbe() && feature.Agree(a.c, a.h).Features.Has(feature.Paths)
}

// answerProbe serves a probe hello. It touches no rail and no generation.
func (a *acceptance) answerProbe() error {
	m, h := a.m, a.h
	e := m.bySession(h.GetSession())
	if e == nil || e.address != h.GetNode() {
		return a.refuse(wire.RefusalCode_UNKNOWN_SESSION, "the probe is for a session that this node does not have")
	}
	e.mu.Lock()
	key := e.hs.key
	e.mu.Unlock()
	if !a.proves(key) || e.downgrades(a.conn, a.channel) {
		return a.unauthentic("its probe is not protected like the session's rails")
	}
	if !e.Has(feature.Paths) {
		return a.refuse(wire.RefusalCode_BUSY, "the session's first handshake is not complete")
	}
	e.probeReceived(h.GetPaths())
	answer := &wire.Answer{Node: m.address, Incarnation: m.incarnation[:], Nonce: h.GetNonce(),
		Session: h.GetSession(), Padding: h.GetPadding()}
	answer.Mac = session.AnswerProof(a.proof, a.c, h, answer)
	if err := writeHandshake(a.conn, wire.KindAnswer, answer); err != nil {
		return err
	}
	linger(a.conn)
	a.conn.Close()
	return nil
}
