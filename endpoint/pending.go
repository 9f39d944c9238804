package endpoint

import (
	"fmt"
	"strings"
	"sync"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/wire"
)

// This file decides which messages a shutdown waits for, and which losses its result reports.

// Letter is an encoded message. Sender is "address/id", or empty.
type Letter struct {
	Target, Sender, Type string
	Payload              []byte
}

// Pending is how a shutdown treats a message that is still pending.
type Pending uint8

const (
	// NotOwed is a message that is not worth waiting for, such as gossip.
	NotOwed Pending = iota
	// OwedToSession is waited for. If the peer ends the session first, that is no error, since a caller or the peer itself learns of it.
	OwedToSession
	// Owed is waited for, and its loss is an error.
	Owed
)

// pending classifies a message.
func (m *Manager) pending(l Letter) Pending {
	if l.Type == wire.MarkType || strings.HasPrefix(l.Target, wire.ReservedPrefix) && l.Type != wire.StreamType {
		return NotOwed
	}
	return m.cfg.Host.Pending(l)
}

func (m *Manager) owes(a *outbound.Accepted) bool { return m.pending(letterOf(a)) != NotOwed }

func letterOf(a *outbound.Accepted) Letter {
	return Letter{Target: a.Target.S, Sender: a.Sender.S, Type: a.Type.S, Payload: a.Payload}
}

func nameOf(n *session.Name) string {
	if n == nil {
		return ""
	}
	return n.S
}

// owesUnconfirmed reports whether the session has a message of the application that the peer has not confirmed. Called with the lock held.
func (e *Endpoint) owesUnconfirmed() bool {
	for m := range e.s.Unconfirmed() {
		l := Letter{Target: m.Target.S, Sender: nameOf(m.Sender), Type: nameOf(m.Type), Payload: m.Payload}
		if e.m.pending(l) != NotOwed {
			return true
		}
	}
	return false
}

// owes reports whether the application has an open operation, or a message that has not arrived. Called with the lock held.
func (e *Endpoint) owes() bool {
	if e.s.Operations() > 0 {
		return true
	}
	for a := range e.outbox.Kept() {
		if e.m.owes(a) {
			return true
		}
	}
	return e.owesUnconfirmed()
}

// losses counts the application's messages that are lost during a shutdown.
type losses struct {
	mu     sync.Mutex
	count  int
	first  error
	target string // of the first
}

// noteLoss follows each message that is reported as undelivered.
func (m *Manager) noteLoss(o *outbound.Accepted, cause error) {
	if !m.phase.Begun() {
		return
	}
	if m.pending(letterOf(o)) != Owed {
		return
	}
	l := &m.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	if l.first == nil {
		l.first = cause
		l.target = o.Address + "/" + o.Target.S
	}
}

func (l *losses) err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch l.count {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("1 undelivered message to %s: %w", l.target, l.first)
	}
	return fmt.Errorf("%d undelivered messages, the first to %s: %w", l.count, l.target, l.first)
}
