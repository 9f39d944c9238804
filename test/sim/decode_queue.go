package main

import (
	"time"

	"railyard/endpoint/session"
)

// decodeQueues is an end's owner of the decode queues, which deliver the messages that ask for a decode ack.
type decodeQueues struct {
	e        *End
	readers  []func() // those that wait for the decode queues to catch up
	declines bool     // the end has made its last call
	// deliveredAt has the times at which messages were delivered whose decode acks have yet to arrive.
	deliveredAt []time.Duration
}

// SlowToDecode implements session.DecodeQueueOwner. Half of the load's types are slow.
func (t *decodeQueues) SlowToDecode(typeName string, _ []byte, _ bool) bool {
	return typeName == "type1" || typeName == "type2"
}

// StartDecodeQueue implements session.DecodeQueueOwner.
func (t *decodeQueues) StartDecodeQueue(c session.DecodeQueue) {
	t.e.node.soon("decode queue", func() { t.step(c) })
}

func (t *decodeQueues) step(c session.DecodeQueue) {
	e := t.e
	quick, slow := c.Next(e.now())
	e.pump()
	t.releaseReaders()
	switch {
	case slow:
		e.node.after(e.w.between(0, 2*time.Millisecond), "slot", func() { t.decode(c) })
	case len(quick) > 0:
		e.node.soon("decode queue delivers", func() {
			for i := range quick {
				t.deliver(&quick[i])
			}
			e.node.soon("decode queue", func() { t.step(c) })
		})
	}
}

func (t *decodeQueues) decode(c session.DecodeQueue) {
	e := t.e
	d := c.TakeSlow()
	if d == nil {
		t.step(c)
		return
	}
	if t.declines {
		e.w.violate("%s begins to decode a message to %s after its last call", e, d.Target)
	}
	e.node.after(e.w.between(0, 10*time.Millisecond), "decoded", func() {
		if !e.ended || e.w.chance(0.5) { // an endpoint may notice the end first, or the result
			t.deliver(d)
			t.deliveredAt = append(t.deliveredAt, e.w.now)
			e.w.Count.Decoded++
		}
		e.node.soon("decode queue", func() { t.step(c) })
	})
}

func (t *decodeQueues) deliver(d *session.Delivery) {
	if t.e.over {
		t.e.w.violate("%s: a decode queue delivers a message to %s, although the session is still", t.e, d.Target)
	}
	t.e.app.delivered(d)
}

// await has a reader go on once the decode queues have caught up.
func (t *decodeQueues) await(then func()) {
	t.readers = append(t.readers, then)
	t.releaseReaders()
}

func (t *decodeQueues) releaseReaders() {
	if t.e.s.DecodeQueuesBehind() {
		return
	}
	for _, then := range t.readers {
		t.e.node.soon("caught up", then)
	}
	t.readers = nil
}

// decline precedes the end's last call.
func (t *decodeQueues) decline() {
	t.e.note("declines the messages that are slow to decode")
	t.declines = true
	t.e.s.DeclineSlowMessages()
	t.e.pump()
}

// receiveDecodeAck passes a decode ack to the session. Without faults, it must not have waited for the peer's own messages.
func (t *decodeQueues) receiveDecodeAck(payload []byte) {
	e, w := t.e, t.e.w
	if peer := &e.peer.decodeQueues; w.opt.MaxDecodeAckDelay > 0 {
		if delay := w.now - peer.deliveredAt[0]; delay > w.opt.MaxDecodeAckDelay {
			w.violate("%s has waited %s for the decode ack of a delivered message; that may last %s", e, delay, w.opt.MaxDecodeAckDelay)
		}
		peer.deliveredAt = peer.deliveredAt[1:]
	}
	e.s.HandleDecodeAck(e.now(), payload)
	e.pump()
}

// floodedLine is a world without faults, in which both ends send far more messages than their one rail carries.
func (o *Options) floodedLine() {
	o.oneCut()
	o.Lanes = 1
	o.Faults = Faults{}
	o.MinRate, o.MaxRate = 2e6, 4e6
	o.MinBuffer, o.MaxBuffer = 16<<10, 32<<10
	o.Load.Messages, o.Load.Large, o.Load.Puts, o.Load.Gets = 20, 1, 0, 0
	o.Load.Tiny = false
	o.Load.Budget = 4 << 20
	o.often(time.Millisecond, 20)
	o.Length = 100 * time.Millisecond
	o.MaxStall = 0
	o.MaxDecodeAckDelay = 400 * time.Millisecond
}
