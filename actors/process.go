package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/runtime/protoimpl"

	"railyard/actors/internal/codec"
	"railyard/actors/internal/records"
	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/cause"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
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
	kind local.Kind         // of the request that the process stands for; local.OneWay for an actor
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
	kind := local.KindOf(id)
	return &process{peer: p, id: id, kind: kind, name: outbound.NameCache{Once: kind.IsRequest()}}
}

// SendUserMessage implements actor.Process. Without credit it waits as Config.SendWait describes, and no longer than a request's
// timeout.
func (p *process) SendUserMessage(pid *actor.PID, message any) {
	l := letterOf(message)
	if _, dead := l.message.(*actor.DeadLetterResponse); dead && p.kind.IsCall() { // only an actor can have copied the call's PID
		p.reportFailure(rma.Unknown(errors.New("the request was passed on, and then found no actor")))
		return
	}
	l.passed = p.peer.node.requests.isOwn(l) && (l.kind.IsCall() || !protoactor.InRequestFuture())
	if err := p.sendPlain(l); err != nil {
		p.peer.node.undelivered(nil, pid, l, err)
		if p.kind.IsCall() { // it would wait for its deadline
			p.failCall(failureBadReply, err)
		}
	}
	p.settled(!mustNotWait(l)) // the framework's own replies are refusals
}

// Remote implements local.Remote.
func (*process) Remote() {}

// SendSystemMessage implements actor.Process. It never waits.
func (p *process) SendSystemMessage(pid *actor.PID, message any) {
	n := p.peer.node
	send := func(message any) {
		l := letter{system: true, message: message}
		if err := p.sendNow(l, nil); err != nil {
			n.undelivered(nil, pid, l, err)
		}
	}
	switch m := message.(type) {
	case *actor.Watch:
		if m.Watcher != nil && n.isLocal(m.Watcher.Address) {
			n.watches.Watch(pid, m.Watcher)
		} else if m.Watcher != nil {
			send(m)
		}
	case *actor.Unwatch:
		n.watches.Unwatch(pid, m.Watcher)
	case *actor.Terminated:
		n.watched.Remove(m.Who.GetId(), actor.NewPID(p.peer.address, p.id))
		send(&actor.Terminated{Who: n.outward(m.Who), Why: m.Why})
		if id := n.names.public(m.Who.GetId()); id != m.Who.GetId() { // the peer ignores the id that it does not watch
			send(&actor.Terminated{Who: actor.NewPID(n.address, id), Why: m.Why})
		}
	default:
		send(message)
	}
}

// Stop implements actor.Process.
func (p *process) Stop(pid *actor.PID) { p.SendSystemMessage(pid, &actor.Stop{}) }

// sendNow sends a system message, or one of the node's own, and never waits. Without credit, the latter is queued within
// Config.MaxOverflow. receipt may be nil.
func (p *process) sendNow(l letter, receipt *outbound.Receipt) error {
	o := takeOutgoing()
	defer o.free()
	if err := p.prepare(o, l); err != nil {
		return err
	}
	o.Receipt = receipt
	if !l.system {
		o.Wait = outbound.Overflow
	}
	o.copyUnlessWaiting()
	return p.peer.route.TrySend(&o.Message)
}

// sendPlain is a plain Send, which waits for credit if its sender may: see Config.SendWait and Config.MaxOverflow.
func (p *process) sendPlain(l letter) error {
	n, route, o := p.peer.node, p.peer.route, takeOutgoing()
	defer o.free()
	o.Receipt, o.Wait = n.requests.sending(l, p), outbound.Plain
	if mustNotWait(l) {
		o.Wait = outbound.Overflow
	}
	if err := p.prepare(o, l); err != nil {
		return err
	}
	o.copyUnlessWaiting()
	if err := route.TrySend(&o.Message); err == nil || o.Wait == outbound.Overflow || !errors.Is(err, rma.ErrWindowFull) {
		return err
	}
	ctx, done, wait := n.requests.waitContext(l)
	defer done()
	if !wait {
		o.Wait = outbound.NoWait
		return route.TrySend(&o.Message)
	}
	err := route.Post(ctx, &o.Message, cmp.Or(n.cfg.SendWait, forever), n.inlets.Awaited)
	switch {
	case ctx.Err() != nil && n.ctx.Err() != nil:
		return cause.Of(err, rma.ErrShutdown)
	case l.kind.IsCall(): // SendWait is not its caller's deadline
		return cause.Of(err, ctx.Err())
	}
	return err
}

// sendWithin is Node.Send, which waits for credit until ctx ends.
func (p *process) sendWithin(ctx context.Context, l letter) error {
	o := takeOutgoing()
	defer o.free()
	l.passed = p.peer.node.requests.isOwn(l)
	if err := p.prepare(o, l); err != nil {
		return err
	}
	o.Receipt, o.Wait = p.peer.node.requests.sending(l, p), outbound.Plain
	defer p.settled(true)
	if err := p.peer.checkAvailable(ctx, o); err != nil {
		return err
	}
	o.copyUnlessWaiting()
	return p.peer.sendAcrossRestart(ctx, o)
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
	loan             *loan // nil unless Payload is large and may be the sender's memory
}

var outgoings = sync.Pool{New: func() any { return new(outgoing) }}

func takeOutgoing() *outgoing { return outgoings.Get().(*outgoing) }

// free gives the memory back. The endpoint keeps none of it: what is larger is in memory of its
// own.
func (o *outgoing) free() {
	o.loan.end()
	o.Message, o.loan = outbound.Message{}, nil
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
	if p.kind.IsCall() {
		l = p.peer.node.replyLetter(l)
	}
	if err := p.encode(o, &l); err != nil {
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
	o.Target, o.Sender = outbound.Name{S: p.id, Cache: &p.name}, p.senderOf(l)
	return nil
}

// encode sets the payload and the type. Most messages have the type of the last one, and need no choice of a serializer.
func (p *process) encode(o *outgoing, l *letter) error {
	if t := p.lastType.Load(); t != nil && t.direct && l.header == nil && t.made == reflect.TypeOf(l.message) {
		return p.write(o, t, l.message.(proto.Message))
	}
	c := p.peer.node.codec
	s, err := c.Choose(l.message, l.header, l.system)
	if err != nil {
		return err
	}
	if s != nil {
		return p.writeWith(o, s, l.message)
	}
	m, err := c.AsProtobuf(l.message)
	if err != nil {
		return err
	}
	return p.write(o, p.typeOf(m), m)
}

// manySmall is how many small messages in a row have the next one taken for small as well.
const manySmall = 16

// write sets payload and type of a protobuf message.
func (p *process) write(o *outgoing, t *sentType, m proto.Message) (err error) {
	o.Type = t.ref
	small := p.small.Load()
	if small == manySmall { // its size is computed once less then
		err = p.writeSmall(o, t, m)
	} else {
		err = p.writeSized(o, t, m, small)
	}
	if t.forecast != nil && err == nil && !p.kind.IsRequest() {
		o.Heap = t.forecast.Heap(m, len(o.Payload))
	}
	return err
}

// writeSized writes a message of any size. small is process.small.
func (p *process) writeSized(o *outgoing, t *sentType, m proto.Message, small uint32) (err error) {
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

// writeWith is write by another serializer. Its result may be the sender's memory, and a large payload outlives the send, so that is a loan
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
		o.loan = &loan{route: p.peer.route, payload: payload}
		o.Loan = &o.loan.Loan
	}
	if s.Name() == SerializerJSON && !p.kind.IsRequest() {
		o.Heap = codec.ForecastOf(reflect.TypeOf(message)).Heap(message, len(payload))
	}
	o.Payload, o.Type = payload, p.peer.typeName(name)
	return nil
}

func (p *process) senderOf(l letter) outbound.Name {
	pid := l.sender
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
	if !l.kind.IsRequest() {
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

// sentType is what is known of a type of messages that go to a peer.
type sentType struct {
	ref outbound.Name
	// made is the Go type of generated messages, by which one is known at a glance. Nil: others, of which several types may have one.
	made reflect.Type
	// direct means that a value of type made is sent as it is, and not as the result of its Serialize.
	direct bool
	// whole: no field is required, so that none needs to be looked for.
	whole bool
	// flat is the encoder of a generated type without nested messages, which needs no pass for sizes.
	flat func(protoiface.MarshalInput) (protoiface.MarshalOutput, error)
	// forecast is nil unless the type is generated, and its messages may grow when they are decoded.
	forecast *codec.Forecast
}

// typeOf gives the type of m, which mostly is that of the last message.
func (p *process) typeOf(m proto.Message) *sentType {
	last := p.lastType.Load()
	if last != nil && last.made == reflect.TypeOf(m) {
		return last
	}
	t := p.peer.messageType(m.ProtoReflect())
	if t != last {
		p.lastType.Store(t)
	}
	return t
}

func (p *peer) messageType(m protoreflect.Message) *sentType {
	d := m.Descriptor()
	if t, ok := p.messages.Get(d); ok {
		return t
	}
	t := &sentType{ref: outbound.NewName(string(d.FullName())), whole: !requires(d, map[protoreflect.MessageDescriptor]bool{})}
	if info, ok := m.Type().(*protoimpl.MessageInfo); ok && info.GoReflectType == reflect.TypeOf(m.Interface()) {
		_, carried := m.Interface().(remote.RootSerializable)
		t.made, t.direct = info.GoReflectType, !carried
		if methods := m.ProtoMethods(); methods != nil && t.whole && !nests(d) {
			t.flat = methods.Marshal
		}
		if codec.MayGrow(t.made, d) {
			t.forecast = codec.ForecastOf(t.made)
		}
	}
	return p.messages.Put(d, t)
}

func nests(d protoreflect.MessageDescriptor) bool {
	for i := range d.Fields().Len() {
		if d.Fields().Get(i).Message() != nil {
			return true
		}
	}
	return false
}

// requires tells whether a message of that type, or one inside it, may lack a field that has to be there.
func requires(d protoreflect.MessageDescriptor, seen map[protoreflect.MessageDescriptor]bool) bool {
	if seen[d] {
		return false
	}
	seen[d] = true
	if d.RequiredNumbers().Len() > 0 || d.ExtensionRanges().Len() > 0 {
		return true
	}
	for i := range d.Fields().Len() {
		if inner := d.Fields().Get(i).Message(); inner != nil && requires(inner, seen) {
			return true
		}
	}
	return false
}

// append writes m behind b. sized: proto.Size(m) has been called since m was last changed.
func (t *sentType) append(b []byte, m proto.Message, sized bool) ([]byte, error) {
	var out protoiface.MarshalOutput
	var err error
	if t.flat != nil && t.made == reflect.TypeOf(m) { // a dynamic message may have the same descriptor
		out, err = t.flat(protoiface.MarshalInput{Message: m.ProtoReflect(), Buf: b})
	} else {
		out.Buf, err = proto.MarshalOptions{AllowPartial: t.whole, UseCachedSize: sized}.MarshalAppend(b, m)
	}
	if err != nil {
		return b, fmt.Errorf("encoding message type %T (was it modified during Send?): %w", m, err)
	}
	return out.Buf, nil
}

// loan is a large payload that the node uses in its sender's memory. So no sender holds a copy while it waits, and a call that is answered
// normally needs none.
type loan struct {
	outbound.Loan
	route   *endpoint.Route
	payload []byte
}

// end must precede the return to the payload's owner. l may be nil.
func (l *loan) end() {
	if l != nil {
		l.route.EndLoan(&l.Loan, l.payload)
	}
}

func (c *call) endLoan() {
	c.loan.end()
	c.loan = nil // an actor may keep the call's PID
}

// copyUnlessWaiting precedes a send that returns before the message is delivered, and so needs a copy sooner or later. Making that first
// spares the sender any wait for a write.
func (o *outgoing) copyUnlessWaiting() {
	if l := o.loan; l != nil && (!o.Wait.Waits() || l.route.HasCredit(&o.Message)) {
		o.Payload = l.route.Buffer(len(l.payload))
		copy(o.Payload, l.payload)
		o.Lent, o.Loan, o.loan = true, nil, nil
	}
}
