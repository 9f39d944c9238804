package codec

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/runtime/protoimpl"

	"railyard/actors/internal/cache"
	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/base/cause"
	"railyard/internal/base/escape"
	"railyard/internal/protoactor/callback"
	"railyard/wire"
)

// maxTypes bounds the remembered message types.
const maxTypes = 4096

// Codec turns messages into bytes and back. Types of protobuf messages are those of protobuf's own registry.
//
// A type's name on the wire is protobuf's, or has a serializer's name before it, as in "json:order".
type Codec struct {
	system *actor.ActorSystem // for the guard
	types  *cache.Cache[string, *protobufType]
	// others are the serializers beside protobuf: those of the node's settings first. Never changed.
	others []Serializer
	json   *jsonText
}

// protobufType is a message type; transport: what it carries is another message (protoactor's RootSerialized).
type protobufType struct {
	protoreflect.MessageType
	transport bool
	// made is the Go type of generated messages: they are made by that, which is quicker than by protobuf's reflection. Nil: others.
	made    reflect.Type
	methods *protoiface.Methods // of a generated type
}

// merge decodes into an empty message. Calling a generated type's decoder directly skips the handling of options.
func (t *protobufType) merge(payload []byte, m proto.Message) error {
	if t.methods == nil || t.methods.Unmarshal == nil {
		return mergeInto.Unmarshal(payload, m)
	}
	out, err := t.methods.Unmarshal(protoiface.UnmarshalInput{Message: m.ProtoReflect(), Buf: payload,
		Flags: protoiface.UnmarshalCheckRequired, Resolver: protoregistry.GlobalTypes, Depth: protowire.DefaultRecursionLimit})
	if err != nil || out.Flags&protoiface.UnmarshalInitialized != 0 {
		return err
	}
	return proto.CheckInitialized(m)
}

func (t *protobufType) make() proto.Message {
	if t.made != nil {
		return reflect.New(t.made).Interface().(proto.Message)
	}
	return t.New().Interface()
}

// mergeInto reads into a message that is empty, so that it need not be emptied first.
var mergeInto = proto.UnmarshalOptions{Merge: true}

// New returns a codec with custom serializers besides the built-in ones.
func New(system *actor.ActorSystem, custom []Serializer, jsonTypes map[string]any) *Codec {
	json := newJSON(jsonTypes)
	return &Codec{system: system, types: cache.New[string, *protobufType](maxTypes), json: json,
		others: append(slices.Clone(custom), rawBytes{}, json)}
}

func (c *Codec) named(name string) Serializer {
	for _, s := range c.others {
		if s.Name() == name {
			return s
		}
	}
	return nil
}

// Choose gives the serializer that a message goes by; nil: protobuf.
func (c *Codec) Choose(message any, header actor.ReadonlyMessageHeader, system bool) (Serializer, error) {
	if system {
		return nil, nil
	}
	if header != nil && header.Length() > 0 {
		switch name := header.Get(SerializerHeader); name {
		case "":
		case SerializerProtobuf:
			return nil, nil
		default:
			if s := c.named(name); s != nil {
				return s, nil
			}
			return nil, fmt.Errorf("serializer %q: %w", escape.Cut(name), ErrUnknownSerializer)
		}
	}
	switch message.(type) {
	case remote.RootSerializable, nil:
		return nil, nil
	case proto.Message:
		t := reflect.TypeOf(message)
		if w := wrappers.of(t); !w.wraps || w.lost == "" && c.json.names[t] == "" {
			return nil, nil
		}
	}
	first := -1
	if err := callback.Run(c.system, "Serializer.TypeName", func() {
		first = slices.IndexFunc(c.others, func(s Serializer) bool { return s.TypeName(message) != "" })
	}); first < 0 {
		return nil, err
	}
	return c.others[first], nil
}

// Encode writes a message by a serializer other than protobuf. The name is the type's on the wire.
func (c *Codec) Encode(s Serializer, message any) (name string, payload []byte, err error) {
	var typeName string
	if bug := callback.Run(c.system, "Serializer.Encode", func() {
		if typeName = s.TypeName(message); typeName != "" {
			payload, err = s.Encode(message)
		}
	}); bug != nil {
		return "", nil, fmt.Errorf("serializer %q, message type %T: %w", s.Name(), message, bug)
	}
	if typeName == "" {
		if hint := c.pointerHint(message); hint != "" && s.Name() == SerializerJSON {
			return "", nil, cause.Reword(ErrNotProtobuf, "message type %T%s: %v", message, hint, ErrNotProtobuf)
		}
		return "", nil, fmt.Errorf("serializer %q does not support message type %T: %w", s.Name(), message, ErrNotProtobuf)
	}
	if err != nil {
		return "", nil, fmt.Errorf("encoding message type %T with serializer %q: %w", message, s.Name(), err)
	}
	return s.Name() + nameEnd + typeName, payload, nil
}

// AsProtobuf gives the message as protobuf's, or an error that names its type.
func (c *Codec) AsProtobuf(message any) (proto.Message, error) {
	switch m := message.(type) {
	case remote.RootSerializable:
		return c.transportOf(m)
	case proto.Message:
		if lost := wrappers.of(reflect.TypeOf(m)).lost; lost != "" {
			return nil, cause.Reword(ErrNotProtobuf, "message type %T has the field %s beside the protobuf message that it embeds: %v",
				m, lost, ErrNotProtobuf)
		}
		return m, nil
	case nil:
		return nil, ErrNilMessage
	default:
		return nil, cause.Reword(ErrNotProtobuf, "message type %T%s: %v", message, c.pointerHint(message), ErrNotProtobuf)
	}
}

// Encodable reports whether a message is of a type that can be encoded.
func (c *Codec) Encodable(message any) bool {
	if _, root := message.(remote.RootSerializable); root || isProtobuf(message) {
		return true
	}
	s, _ := c.Choose(message, nil, false) // there is none after an error
	return s != nil
}

// pointerHint returns advice if a message would be supported with a pointer more or less.
func (c *Codec) pointerHint(message any) string {
	t := reflect.TypeOf(message)
	switch {
	case t == nil:
	case t.Kind() == reflect.Pointer && c.json.names[t.Elem()] != "":
		return fmt.Sprintf(" is a pointer, but %v is registered (send the value)", t.Elem())
	case c.json.names[reflect.PointerTo(t)] != "", reflect.PointerTo(t).Implements(reflect.TypeFor[proto.Message]()):
		return fmt.Sprintf(" is a value, but *%v is registered (send a pointer)", t)
	}
	return ""
}

// transportOf gives the protobuf message that carries one of protoactor's cluster.
func (c *Codec) transportOf(message remote.RootSerializable) (m proto.Message, err error) {
	var carried remote.RootSerialized
	bug := callback.Run(c.system, "RootSerializable.Serialize", func() { carried, err = message.Serialize() })
	if err = cmp.Or(bug, err); err != nil {
		return nil, fmt.Errorf("serializing message type %T: %w", message, err)
	}
	m, ok := carried.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("message type %T serializes to %T: %w", message, carried, ErrNotProtobuf)
	}
	return m, nil
}

// DecodeDelivery is decode for a type whose name the session knows: what it stands for is kept there.
func (c *Codec) DecodeDelivery(d *session.Delivery) (any, error) {
	name, notes := d.Type.S, endpoint.NotesOf(d.Type)
	if notes == nil {
		return c.Decode(name, d.Payload, d.Owned)
	}
	if t, ok := notes.Type.Load().(*protobufType); ok {
		message, kept, err := c.decode(t, name, d.Payload, d.Owned)
		d.Spent = err == nil && !kept
		return message, err
	}
	message, err := c.Decode(name, d.Payload, d.Owned)
	if t, ok := c.types.Get(name); ok {
		notes.Type.Store(t)
	}
	return message, err
}

// Decode makes the message of that type from payload, which it keeps only where it is the message's own (owned).
func (c *Codec) Decode(name string, payload []byte, owned bool) (any, error) {
	t, ok := c.types.Get(name)
	if !ok {
		if serializer, typeName, other := strings.Cut(name, nameEnd); other {
			if !owned {
				payload = slices.Clone(payload)
			}
			return c.decodeOther(serializer, typeName, payload)
		}
		var err error
		if t, err = c.lookUp(name); err != nil {
			return nil, err
		}
	}
	message, _, err := c.decode(t, name, payload, owned)
	return message, err
}

// decode makes a message. kept: the message keeps the payload, as it may where that is its own (owned).
func (c *Codec) decode(t *protobufType, name string, payload []byte, owned bool) (message any, kept bool, err error) {
	m := t.make()
	if owned && len(payload) > wire.MaxInline {
		kept, err = mergeOwned(payload, m)
	} else {
		err = t.merge(payload, m)
	}
	if err != nil {
		return nil, false, fmt.Errorf("message of type %q, %d bytes: %w: %w", name, len(payload), ErrBadPayload, err)
	}
	if t.transport {
		message, err = c.carriedBy(m.(remote.RootSerialized), name)
		return message, kept, err
	}
	return m, kept, nil
}

// decodeOther makes a message that has come by a serializer other than protobuf.
func (c *Codec) decodeOther(serializer, typeName string, payload []byte) (message any, err error) {
	s := c.named(serializer)
	if s == nil {
		return nil, fmt.Errorf("message of type %q needs serializer %q: %w", typeName, serializer, ErrUnknownType)
	}
	bug := callback.Run(c.system, "Serializer.Decode", func() { message, err = s.Decode(typeName, payload) })
	switch err = cmp.Or(bug, err); {
	case errors.Is(err, ErrUnknownType):
		return message, fmt.Errorf("message of type %q, serializer %q: %w", typeName, serializer, err)
	case err != nil:
		return nil, fmt.Errorf("message of type %q, serializer %q, %d bytes: %w: %w",
			typeName, serializer, len(payload), ErrBadPayload, err)
	case message == nil:
		return nil, fmt.Errorf("serializer %q returned nil for message type %q: %w", serializer, typeName, ErrBadPayload)
	}
	return message, nil
}

// carriedBy gives the message that one of protoactor's cluster was carried by. Whatever a peer has put into that may make
// protoactor panic.
func (c *Codec) carriedBy(m remote.RootSerialized, name string) (message any, err error) {
	bug := callback.Run(c.system, "RootSerialized.Deserialize", func() { message, err = m.Deserialize() })
	if err = cmp.Or(bug, err); err != nil {
		return nil, fmt.Errorf("deserializing message type %q: %w: %w", name, ErrBadPayload, err)
	}
	return message, nil
}

// lookUp remembers only what exists: a peer cannot fill the cache with names that it makes up.
func (c *Codec) lookUp(name string) (*protobufType, error) {
	mt, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, fmt.Errorf("message of type %q: %w", name, ErrUnknownType)
	}
	t := &protobufType{MessageType: mt}
	zero := mt.Zero().Interface()
	_, t.transport = zero.(remote.RootSerialized)
	if _, generated := mt.(*protoimpl.MessageInfo); generated {
		t.made, t.methods = reflect.TypeOf(zero).Elem(), mt.New().ProtoMethods()
	}
	return c.types.Put(name, t), nil
}
