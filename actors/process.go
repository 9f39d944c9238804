package actors

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/proto"

	"railyard/actors/internal/codec"
	"railyard/actors/internal/records"
	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/cause"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
	"railyard/rma"
	"railyard/wire"
)

// process stands for one actor of a peer in this actor system: what is sent to its PID comes here,
// in the sender's goroutine, and is written into the peer's stream from here.
//
// It remembers the type and the sender of the last message, which the next one mostly has as well.
type process struct {
	peer *peer
	id   string
	name outbound.NameCache // of id
	// arrived is set if the process stands for a caller whose request came straight from its node. Replies say how long they took.
	arrived peerclock.Time

	// small counts the small messages since the last large one, up to manySmall.
	small atomic.Uint32

	lastType   atomic.Pointer[sentType]
	lastSender atomic.Pointer[senderRef]
}

// senderRef holds no PID, because that would keep a stopped actor in memory.
type senderRef struct {
	address, id string
	ref         outbound.Name
}

var _ actor.Process = (*process)(nil)

func newProcess(p *peer, id string) *process {
	return &process{peer: p, id: id, name: outbound.NameCache{Once: isFuture(id)}}
}

// SendUserMessage implements actor.Process. Without credit it waits as Config.SendWait describes, and no longer than a request's
// timeout.
func (p *process) SendUserMessage(pid *actor.PID, message any) {
	o := takeOutgoing()
	defer o.free()
	l := letterOf(message)
	if _, dead := l.message.(*actor.DeadLetterResponse); dead && isCall(p.id) { // only an actor can have copied the call's PID
		p.reportFailure(rma.Unknown(errors.New("the request was passed on, and then found no actor")))
		return
	}
	l.passed = p.peer.node.requests.isOwn(l.sender) && (isCall(l.sender.Id) || !protoactor.InRequestFuture())
	err := p.preparePlain(o, l)
	if err == nil {
		err = p.send(o, l.sender)
	}
	if err != nil {
		p.notSent(pid, l, err)
	}
	p.settled(o.Wait != outbound.Overflow) // the framework's own replies are refusals
}

// Remote implements local.Remote.
func (*process) Remote() {}

// notSent reports a plain Send that has failed. A call that waits for the message fails too, instead of waiting for its deadline.
func (p *process) notSent(pid *actor.PID, l letter, cause error) {
	p.peer.node.undelivered(nil, pid, l, cause)
	if isCall(p.id) {
		p.failCall(failureBadReply, cause)
	}
}

// SendSystemMessage implements actor.Process. It never waits.
func (p *process) SendSystemMessage(pid *actor.PID, message any) {
	n := p.peer.node
	switch m := message.(type) {
	case *actor.Watch:
		if m.Watcher != nil && n.isLocal(m.Watcher.Address) {
			n.watches.Watch(pid, m.Watcher)
		} else if m.Watcher != nil {
			p.sendSystem(pid, m)
		}
	case *actor.Unwatch:
		n.watches.Unwatch(pid, m.Watcher)
	case *actor.Terminated:
		n.watched.Remove(m.Who.GetId(), actor.NewPID(p.peer.address, p.id))
		p.sendSystem(pid, &actor.Terminated{Who: n.outward(m.Who), Why: m.Why})
		if id := n.names.public(m.Who.GetId()); id != m.Who.GetId() { // the peer ignores the id that it does not watch
			p.sendSystem(pid, &actor.Terminated{Who: actor.NewPID(n.address, id), Why: m.Why})
		}
	default:
		p.sendSystem(pid, message)
	}
}

// Stop implements actor.Process.
func (p *process) Stop(pid *actor.PID) { p.SendSystemMessage(pid, &actor.Stop{}) }

func (p *process) sendSystem(pid *actor.PID, message any) {
	l := letter{system: true, message: message}
	if err := p.trySystem(l, nil); err != nil {
		p.peer.node.undelivered(nil, pid, l, err)
	}
}

func (p *process) trySystem(l letter, receipt *outbound.Receipt) error {
	o := takeOutgoing()
	defer o.free()
	if err := p.prepare(o, l); err != nil {
		return err
	}
	o.Receipt = receipt
	return p.peer.route.TrySend(&o.Message)
}

// preparePlain is prepare for a plain Send: see Config.SendWait and Config.MaxOverflow.
func (p *process) preparePlain(o *outgoing, l letter) error {
	o.Receipt, o.Wait = p.peer.node.requests.sending(l, p), outbound.Plain
	if mustNotWait(l) {
		o.Wait = outbound.Overflow
	}
	return p.prepare(o, l)
}

// send passes a plain Send to the route.
func (p *process) send(o *outgoing, sender *actor.PID) error {
	err := p.peer.route.TrySend(&o.Message)
	if err != nil && o.Wait != outbound.Overflow && errors.Is(err, rma.ErrWindowFull) {
		err = p.sendWithCredit(o, sender)
	}
	return err
}

// sendWithCredit waits for credit, if the sender may, and sends.
func (p *process) sendWithCredit(o *outgoing, sender *actor.PID) error {
	n := p.peer.node
	ctx, done, wait := n.requests.waitContext(sender)
	defer done()
	if !wait {
		o.Wait = outbound.NoWait
		return p.peer.route.TrySend(&o.Message)
	}
	err := p.peer.route.Post(ctx, &o.Message, cmp.Or(n.cfg.SendWait, forever), n.inlets.Awaited)
	switch {
	case ctx.Err() != nil && n.ctx.Err() != nil:
		return cause.Of(err, rma.ErrShutdown)
	case isCall(sender.GetId()): // SendWait is not its caller's deadline
		return cause.Of(err, ctx.Err())
	}
	return err
}

// sendWithin is a Send that waits for room until ctx ends.
func (p *process) sendWithin(ctx context.Context, l letter) error {
	o := takeOutgoing()
	defer o.free()
	l.passed = p.peer.node.requests.isOwn(l.sender)
	if err := p.prepare(o, l); err != nil {
		return err
	}
	o.Receipt, o.Wait = p.peer.node.requests.sending(l, p), outbound.Plain
	defer p.settled(true)
	if err := p.peer.checkAvailable(ctx, o); err != nil {
		return err
	}
	return p.sendAcrossRestart(ctx, o)
}

// sendOrQueue sends one of the node's own messages. Without credit it is queued within Config.MaxOverflow.
func (p *process) sendOrQueue(l letter) error {
	o := takeOutgoing()
	defer o.free()
	if err := p.prepare(o, l); err != nil {
		return err
	}
	o.Wait = outbound.Overflow
	return p.peer.route.TrySend(&o.Message)
}

// mustNotWait reports whether the message is one of the framework's replies. They are sent from goroutines that serve every peer.
func mustNotWait(l letter) bool {
	switch l.message.(type) {
	case *actor.DeadLetterResponse, *remote.ActorPidResponse:
		return true
	}
	return false
}

// outgoing is a message with the memory that it is written in.
type outgoing struct {
	outbound.Message
	payload, headers []byte
}

var outgoings = sync.Pool{New: func() any { return new(outgoing) }}

func takeOutgoing() *outgoing { return outgoings.Get().(*outgoing) }

// free gives the memory back. The endpoint keeps none of it: what is larger is in memory of its
// own.
func (o *outgoing) free() {
	o.Message = outbound.Message{}
	outgoings.Put(o)
}

func (o *outgoing) setHeaders(headers []byte) error {
	if len(headers) > wire.MaxHeaders {
		return cause.Reword(rma.ErrTooLarge, "headers of %d bytes exceed the limit of %d", len(headers), wire.MaxHeaders)
	}
	o.headers, o.Headers = headers, headers
	return nil
}

// prepare writes the message, in this goroutine.
func (p *process) prepare(o *outgoing, l letter) error {
	if isCall(p.id) {
		l = p.peer.node.replyLetter(l)
	}
	s, err := p.peer.node.codec.Choose(l.message, l.header, l.system)
	if err != nil {
		return err
	}
	if s != nil {
		err = p.writeWith(o, s, l.message)
	} else {
		err = p.write(o, l.message)
	}
	if err != nil {
		return err
	}
	if l.header != nil && l.header.Length() > 0 {
		if err := o.setHeaders(codec.AppendHeaders(o.headers[:0], l.header)); err != nil {
			return err
		}
	}
	if l.passed {
		_ = o.setHeaders(codec.AppendPassed(o.headers[:len(o.Headers)])) // headers at their limit go without the mark
	}
	if p.arrived != 0 && !l.system {
		o.headers = records.Stamp(o.headers[:len(o.Headers)], p.arrived)
		o.Headers = o.headers
	}
	o.System = l.system
	o.Target, o.Sender = outbound.Name{S: p.id, Cache: &p.name}, p.senderOf(l.sender)
	return nil
}

// manySmall is how many small messages in a row have the next one taken for small as well.
const manySmall = 16

// write sets payload and type of a protobuf message.
func (p *process) write(o *outgoing, message any) error {
	m, err := p.peer.node.codec.AsProtobuf(message)
	if err != nil {
		return err
	}
	t := p.typeOf(m)
	o.Type = t.ref
	small := p.small.Load()
	if small == manySmall { // its size is computed once less then
		return p.writeSmall(o, t, m)
	}
	size := proto.Size(m)
	switch {
	case size > maxMaxMessage:
		return tooLarge(m, size)
	case size > wire.MaxInline:
		p.small.Store(0)
		o.Payload, err = t.append(p.peer.route.Buffer(size)[:0], m, true)
		o.Lent = true
	default:
		p.small.Store(small + 1)
		o.payload, err = t.append(o.payload[:0], m, true)
		o.Payload = o.payload
	}
	return err
}

// writeSmall writes a message that is likely to be small. If it is not, it has memory of its own now.
func (p *process) writeSmall(o *outgoing, t *sentType, m proto.Message) (err error) {
	o.payload, err = t.append(o.payload[:0], m, false)
	o.Payload = o.payload
	if size := len(o.payload); size > wire.MaxInline {
		p.small.Store(0)
		o.payload = nil
		if size > maxMaxMessage {
			return tooLarge(m, size)
		}
	}
	return err
}

// writeWith is write by another serializer. Its result may be the sender's memory, and a large payload outlives the send, so that is copied
// unless JSON has just made it. The endpoint copies a small one.
func (p *process) writeWith(o *outgoing, s codec.Serializer, message any) error {
	name, payload, err := p.peer.node.codec.Encode(s, message)
	if err != nil {
		return err
	}
	if len(payload) > maxMaxMessage {
		return tooLarge(message, len(payload))
	}
	if len(payload) > wire.MaxInline && s.Name() != SerializerJSON {
		payload, o.Lent = append(p.peer.route.Buffer(len(payload))[:0], payload...), true
	}
	o.Payload, o.Type = payload, p.peer.typeName(name)
	return nil
}

func (p *process) senderOf(pid *actor.PID) outbound.Name {
	if pid == nil {
		return outbound.Name{}
	}
	if last := p.lastSender.Load(); last != nil && last.id == pid.Id && last.address == pid.Address {
		return last.ref
	}
	address, id := pid.Address, pid.Id
	if n := p.peer.node; n.isLocal(address) {
		address, id = n.address, n.names.public(id)
	}
	ref := p.peer.sender(address, id)
	if !isFuture(pid.Id) {
		p.lastSender.Store(&senderRef{address: pid.Address, id: pid.Id, ref: ref})
	}
	return ref
}

// tooLarge is said before anything is allocated, where protobuf itself could not encode the
// message.
func tooLarge(m any, size int) error {
	return cause.Reword(rma.ErrTooLarge, "message of type %T has %d bytes, over the limit of %d",
		m, size, maxMaxMessage)
}
