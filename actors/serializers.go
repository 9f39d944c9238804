package actors

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/codec"
)

// Serializer turns messages into bytes and back. Those of a node are protobuf, raw, JSON, and what Config.Serializers adds.
// All methods may be called from any goroutine; a panic costs the message.
type Serializer interface {
	// Name is what peers know it by: letters, digits and hyphens. Both nodes have it under the same name.
	Name() string
	// TypeName names the message's type for Decode; empty: this serializer does not write such messages.
	TypeName(message any) string
	// Encode gives the message's bytes, which nobody changes afterwards.
	Encode(message any) ([]byte, error)
	// Decode makes the message again. payload is nobody else's and may be kept.
	Decode(typeName string, payload []byte) (any, error)
}

// The serializers that each node has.
const (
	// SerializerProtobuf writes protobuf messages; it is the one that they go by unless a header says otherwise.
	SerializerProtobuf = codec.SerializerProtobuf
	// SerializerRaw writes []byte as they are. Larger ones are not copied: who sends them changes them no more.
	SerializerRaw = codec.SerializerRaw
	// SerializerJSON writes protobuf messages as their JSON form, types of Config.JSONTypes, and protoactor's
	// *remote.JsonMessage (JSONMessage in later versions), which is what arrives where the type is not known.
	SerializerJSON = codec.SerializerJSON
)

// SerializerHeader is the header of a message that names the serializer it goes by. It arrives with the message.
const SerializerHeader = codec.SerializerHeader

// SerializeWith is a sender middleware that has messages go by that serializer, unless their own header names one:
//
//	root := system.Root.Copy().WithSenderMiddleware(actors.SerializeWith(actors.SerializerJSON))
func SerializeWith(name string) actor.SenderMiddleware {
	return func(next actor.SenderFunc) actor.SenderFunc {
		return func(ctx actor.SenderContext, target *actor.PID, envelope *actor.MessageEnvelope) {
			if envelope.GetHeader(SerializerHeader) == "" {
				envelope.SetHeader(SerializerHeader, name)
			}
			next(ctx, target, envelope)
		}
	}
}

func (c *Config) checkSerializers() error {
	taken := map[string]bool{SerializerProtobuf: true, SerializerRaw: true, SerializerJSON: true}
	for i, s := range c.Serializers {
		field := fmt.Sprintf("Serializers[%d]", i)
		if s == nil {
			return refused(field, nil, "give a serializer")
		}
		name := s.Name()
		if name == "" || len(name) > 64 || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return refused(field, fmt.Sprintf("%q", name), "a serializer's name is 1 to 64 letters, digits and hyphens")
		}
		if taken[name] {
			return refused(field, name, "there is one of that name: give yours another name")
		}
		taken[name] = true
	}
	types := make(map[reflect.Type]string, len(c.JSONTypes))
	for name, sample := range c.JSONTypes {
		t := reflect.TypeOf(sample)
		if name == "" || t == nil {
			return refused("JSONTypes", fmt.Sprintf("%q: %v", name, sample), "give each type a name and a sample of it")
		}
		if other := types[t]; other != "" {
			return refused("JSONTypes", t, fmt.Sprintf("it has two names, %q and %q: give it one", min(name, other), max(name, other)))
		}
		types[t] = name
	}
	return nil
}

// Why a message cannot be written or read; compare with errors.Is.
var (
	// ErrNotProtobuf: the message is neither protobuf's nor one that a serializer of this node writes.
	ErrNotProtobuf = codec.ErrNotProtobuf
	// ErrUnknownType: the receiving program has no message type of that name.
	ErrUnknownType = codec.ErrUnknownType
	// ErrBadPayload: the bytes are not a message of the type that they came as.
	ErrBadPayload = codec.ErrBadPayload
	// ErrBadHeaders: the bytes of the headers are not headers.
	ErrBadHeaders = codec.ErrBadHeaders
	// ErrNilMessage: nothing was sent.
	ErrNilMessage = codec.ErrNilMessage
)

// ErrUnknownSerializer: this node has no serializer of the name in SerializerHeader.
var ErrUnknownSerializer = codec.ErrUnknownSerializer

func newCodec(c *Config) *codec.Codec {
	custom := make([]codec.Serializer, len(c.Serializers))
	for i, s := range c.Serializers {
		custom[i] = s
	}
	return codec.New(custom, c.JSONTypes)
}
