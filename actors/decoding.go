package actors

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/cause"
	"railyard/internal/hostapi"
	"railyard/internal/local"
	"railyard/internal/protoactor"
	"railyard/rma"
)

// This file delivers a message before it is decoded. A local.Decoding takes its place at once, so order and Flush hold as for any other.

// decodeQueue returns where a message is decoded, or false if the reader does that.
//
// A serializer of the application gets one target's messages in order, and with a single rail all of the peer's, as it would from the
// readers. So its small messages queue behind such large ones. A system message has no credit that would bound the queue.
func (n *Node) decodeQueue(from *endpoint.Endpoint, d *session.Delivery) (key decodeKey, later bool) {
	slow := !d.System && n.codec.Slow(d)
	if !slow && (d.System || n.decoders.queued.Load() == 0) {
		return key, false
	}
	key = decodeKey{from, d.Target.S}
	switch all := (decodeKey{from: from}); {
	case !n.codec.Custom(d):
		return key, slow
	case n.decoders.busy(key):
		return key, true
	case n.decoders.busy(all), slow && hostapi.Of(from).Connections() <= 1:
		return all, true
	}
	return key, slow
}

// receiveUndecoded is the rest of receive for a message that is decoded in a queue.
func (p *posting) receiveUndecoded(key decodeKey, d *session.Delivery) (any, error) {
	n, placeholder := p.node, local.NewDecoding()
	message, err := p.wrap(d, placeholder)
	if err != nil {
		return nil, err
	}
	job := &decodeJob{node: n, from: p.from, placeholder: placeholder, sender: actor.UnwrapEnvelopeSender(message),
		delivery: session.Delivery{Target: d.Target, Sender: d.Sender, Type: d.Type, Payload: d.Payload, Owned: true}}
	if !d.Owned {
		job.delivery.Payload = bytes.Clone(d.Payload)
	}
	n.decoders.add(key, job.run)
	p.undecoded = true
	return p.admit(d, message), nil
}

// decodeJob decodes one message.
type decodeJob struct {
	node        *Node
	from        *endpoint.Endpoint
	delivery    session.Delivery
	sender      *actor.PID
	placeholder *local.Decoding
}

func (j *decodeJob) run() {
	n, d := j.node, &j.delivery
	var message any
	err := ErrBadPayload // the result after a panic
	defer func() {
		if f, ok := protoactor.Bound(j.sender).(*foreignRequest); ok && err != nil {
			f.close()
			f.settled(false)
		}
		j.placeholder.Finish(message, err)
	}()
	defer n.contain(j.from, d)
	message, err = n.codec.DecodeDelivery(d)
	if _, system := message.(actor.SystemMessage); system {
		err = fmt.Errorf("a system message of type %q among the ordinary ones: %w", d.Type, ErrBadMessage)
	}
	if err != nil {
		n.refuseSafely(j.from, d, err)
	} else {
		n.warnOfUnknownJSON(j.from, message, j.sender)
	}
}

// awaitDecoding holds the reader for messages that a relay has taken. They have no place in a mailbox until they are decoded, so a message
// or a stop that follows a Flush would pass them.
func (p *posting) awaitDecoding(messages []any) {
	for _, m := range messages {
		if placeholder := local.DecodingIn(m); placeholder != nil {
			p.start()
			<-placeholder.Done()
		}
	}
}

// holdCredit keeps the credit of replies until they are decoded. No mailbox holds it, and their callers may have given up.
func (p *posting) holdCredit(of []*session.Delivery, replies []any) {
	for i, d := range of {
		if placeholder := local.DecodingIn(replies[i]); placeholder != nil {
			n, from, held := p.node, p.from, session.Delivery{Target: d.Target, Cost: d.Cost}
			d.Cost = 0
			go func() {
				<-placeholder.Done()
				n.inlets.Refund(from, &held)
			}()
		}
	}
}

// sendOnceDecoded passes a message to a future or to the dead letter process, without waiting for a placeholder.
func (n *Node) sendOnceDecoded(from *endpoint.Endpoint, message any, send func(decoded any)) {
	go func() {
		defer n.contain(from)
		if decoded, ok := local.Decoded(message); ok {
			send(decoded)
		}
	}()
}

// deadLetterFrom makes a dead letter of a peer's message, which may be a placeholder.
func (n *Node) deadLetterFrom(from *endpoint.Endpoint, id string, message any) {
	if local.DecodingIn(message) != nil {
		n.sendOnceDecoded(from, message, func(decoded any) { n.deadLetterFrom(from, id, decoded) })
		return
	}
	n.system.DeadLetter.SendUserMessage(n.system.NewLocalPID(id), message)
}

// finishOnceDecoded ends a call whose reply has arrived as a placeholder. The end of its session no longer matters, but its context does.
func (c *call) finishOnceDecoded(placeholder *local.Decoding) {
	select {
	case <-placeholder.Done():
	case <-c.ctx.Done():
		c.Finish(nil, rma.Unknown(cause.Ended(c.ctx.Err(), errors.New("the reply is still being decoded"))))
		return
	}
	message, err := placeholder.Wait()
	if err != nil {
		message = &Undecoded{Cause: err}
	}
	reply, _, err := resultOf(message)
	c.Finish(reply, err)
}
