package inlet

import (
	"bytes"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/protoactor/local"
)

// Admit charges the messages to their target's inlet. The caller posts them to a prompt recipient; for any other, the relay has them.
// decoded has the memory that each takes, as far as that is known.
func (t *Table) Admit(from *endpoint.Endpoint, of []*session.Delivery, messages []any, decoded []uint64) (*Inlet, *Recipient) {
	target := of[0].Target
	a := t.account(from, target)
	l := t.lockInlet(a, target.S)
	to, due := l.to, l.take(a, of, decoded)
	l.origins.add(a.in.address, messages, t.node.IsRequest)
	var done refunds
	if !to.prompt {
		for i, d := range of {
			l.relay.add(relayed{message: messages[i], id: target.S, from: a.in, sender: d.Sender, typ: d.Type}, local.AsUser)
		}
	} else if due {
		done = l.recent.settle(l.pending(), make(refunds, 0, 2))
		l.trimOrigins()
	}
	l.mu.Unlock()
	done.pay()
	if a.in.pressing() {
		t.rouse()
	}
	return l, to
}

// HoldMark keeps a credit mark until its target has processed the messages before it.
func (t *Table) HoldMark(from *endpoint.Endpoint, d *session.Delivery) {
	a := t.account(from, d.Target)
	l := t.lockInlet(a, d.Target.S)
	l.takeMark(a, bytes.Clone(d.Payload))
	l.mu.Unlock()
	t.rouse()
}

// Refund returns the credit of a message that no actor will process.
func (t *Table) Refund(from *endpoint.Endpoint, d *session.Delivery) {
	if d.Cost == 0 {
		return
	}
	if d.Target != nil {
		t.inflow(from).arrived.Add(d.Cost)
	}
	endpoint.PeerOf(from).Consumed(d.Cost)
}
