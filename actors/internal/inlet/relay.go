package inlet

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/internal/protoactor/local"
	"railyard/snapshot"
)

// relay posts to a recipient that could block a rail's reader. The messages keep their credit while they are queued.
type relay struct {
	queue local.Queue[relayed]
	inlet *Inlet
	to    *Recipient
}

type relayed struct {
	message any
	id      string // as addressed
	// For the report of a loss. They are nil for a message of this node.
	from        *inflow
	sender, typ *session.Name
}

func (r *relay) add(m relayed, as local.Disposition) { r.queue.Add(r, m, as) }

// Full implements local.Sink. The relay drops for a dropping mailbox, because protoactor's own drop is silent and leaves it spinning.
func (r *relay) Full() (full bool, limit int) {
	if r.to.findRoutees(); r.to.box.Dropping {
		limit = r.to.box.Capacity()
	}
	return r.to.full(), limit
}

// Take implements local.Sink.
func (r *relay) Take(m relayed, as local.Disposition) {
	n := r.to.node
	defer func() {
		if value := recover(); value != nil {
			m.blame(n, value)
		}
	}()
	if as == local.AsSystem {
		local.AwaitSpawn(n.System, r.to.box) // a system message passes a full mailbox
		r.to.sendSystem(m.id, m.message)
		return
	}
	defer r.inlet.Posted(1)
	if as == local.Dropped {
		m.reportLoss(n, snapshot.LostMailboxFull)
		n.System.DeadLetter.SendUserMessage(n.System.NewLocalPID(m.id), m.message)
		return
	}
	if r.to.id == deadLetterID || r.to.gone() {
		m.reportLoss(n, snapshot.LostNoActor)
	}
	r.to.Send(m.id, m.message)
}

func (m relayed) reportLoss(n *Node, cause snapshot.LossCause) {
	if m.from != nil {
		n.Dropped(*m.from.address, m.id, actor.UnwrapEnvelopeSender(m.message), cause, nil)
	}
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
