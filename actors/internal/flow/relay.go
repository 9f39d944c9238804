package flow

import (
	"runtime"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/local"
)

// relay queues the messages for a recipient that can block whoever posts to it, so that a rail's reader never waits. The messages keep
// their credit while they are here. Like a mailbox, it runs a goroutine while it is not empty.
//
// Owner: inlet.mu.
type relay struct {
	user, system []relayed
	serial       uint64
	running      bool
}

type relayed struct {
	message any
	id      string // as addressed
	serial  uint64
	// For the report of a panic. They are nil for a message of this node.
	from        *inflow
	sender, typ *session.Name
}

// A relay that finds the mailbox full yields relaySpins times, and then sleeps for growing periods.
const relaySpins = 16

// enqueue appends a message to one of the relay's queues. Called with the lock held.
func (l *Inlet) enqueue(queue *[]relayed, m relayed) {
	l.relay.serial++
	m.serial = l.relay.serial
	*queue = append(*queue, m)
	if !l.relay.running {
		l.relay.running = true
		go l.runRelay(l.to)
	}
}

type relayAction uint8

const (
	relayEnd relayAction = iota
	relayWait
	relayUser
	relaySystem
	relayDrop
)

func shift(queue *[]relayed) relayed {
	m := (*queue)[0]
	(*queue)[0] = relayed{}
	*queue = (*queue)[1:]
	return m
}

// nextRelayed returns the next message in order of arrival. System messages pass user messages that wait for a full mailbox.
func (l *Inlet) nextRelayed(full, patient bool) (relayed, relayAction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch q := l.relay; {
	case len(q.system) > 0 && (len(q.user) == 0 || full || q.system[0].serial < q.user[0].serial):
		return shift(&q.system), relaySystem
	case len(q.user) == 0:
		*q = relay{}
		return relayed{}, relayEnd
	case !full:
		return shift(&q.user), relayUser
	case !patient && l.to.box.Dropping && len(q.user) > l.to.box.Capacity():
		// Protoactor's own drop is silent, and leaves the mailbox spinning.
		return shift(&q.user), relayDrop
	}
	return relayed{}, relayWait
}

func (l *Inlet) runRelay(to *Recipient) {
	for waits := 0; ; {
		to.findRoutees()
		m, action := l.nextRelayed(to.full(), waits < relaySpins)
		switch action {
		case relayEnd:
			return
		case relayWait:
			if waits++; waits <= relaySpins {
				runtime.Gosched()
			} else {
				time.Sleep(local.Pause(waits - relaySpins))
			}
		case relayUser:
			waits = 0
			fallthrough
		default:
			l.forward(to, m, action)
		}
	}
}

func (l *Inlet) forward(to *Recipient, m relayed, action relayAction) {
	n := to.node
	defer func() {
		if value := recover(); value != nil {
			m.blame(n, value)
		}
	}()
	if action == relaySystem {
		to.sendSystem(m.id, m.message)
		return
	}
	defer l.Posted(1)
	m.reportLoss(to, action)
	if action == relayDrop {
		n.System.DeadLetter.SendUserMessage(n.System.NewLocalPID(m.id), m.message)
		return
	}
	to.Send(m.id, m.message)
}

// blame reports a panic, and refuses the message if its session is still there to be told.
func (m relayed) blame(n *Node, value any) {
	if m.from != nil {
		if l := m.from.link.Load(); l != nil {
			n.Blame(l.from, value, &session.Delivery{Target: session.Inline(m.id), Sender: m.sender, Type: m.typ})
			return
		}
	}
	n.Blame(nil, value)
}
