package actors

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Encode returns a message and the name of its type as bytes, using the serializer that Send would choose. It is for packages that carry
// an application's messages inside their own. The result shares no memory with the message. Errors include [ErrNotProtobuf] and
// [ErrNilMessage].
func (n *Node) Encode(message any) ([]byte, error) {
	serializer, err := n.codec.Choose(message, nil, false)
	if err != nil {
		return nil, err
	}
	if serializer != nil {
		name, payload, errEncode := n.codec.Encode(serializer, message)
		if errEncode != nil {
			return nil, errEncode
		}
		return append(protowire.AppendString(nil, name), payload...), nil
	}
	m, err := n.codec.AsProtobuf(message)
	if err != nil {
		return nil, err
	}
	encoded, err := proto.MarshalOptions{}.MarshalAppend(protowire.AppendString(nil, string(proto.MessageName(m))), m)
	if err != nil {
		return nil, fmt.Errorf("encoding message type %T: %w", message, err)
	}
	return encoded, nil
}

// Decode returns the message that [Node.Encode] has encoded, on any node. It shares no memory with encoded. The error wraps
// [ErrUnknownType] or [ErrBadPayload].
func (n *Node) Decode(encoded []byte) (any, error) {
	name, size := protowire.ConsumeString(encoded)
	if size < 0 {
		return nil, fmt.Errorf("%d bytes without the name of a type: %w", len(encoded), ErrBadPayload)
	}
	return n.codec.Decode(name, encoded[size:], false)
}
