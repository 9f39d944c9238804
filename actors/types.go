package actors

import (
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/runtime/protoimpl"

	"railyard/endpoint/flow/outbound"
)

// sentType is what is known of a type of messages that go to a peer.
type sentType struct {
	ref outbound.Name
	// made is the Go type of generated messages, by which one is known at a glance. Nil: others, of which several types may have one.
	made reflect.Type
	// whole: no field is required, so that none needs to be looked for.
	whole bool
	// flat is the encoder of a generated type without nested messages, which needs no pass for sizes.
	flat func(protoiface.MarshalInput) (protoiface.MarshalOutput, error)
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
		t.made = info.GoReflectType
		if methods := m.ProtoMethods(); methods != nil && t.whole && !nests(d) {
			t.flat = methods.Marshal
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
