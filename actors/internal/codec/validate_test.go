package codec

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestDecodeValidatesAsProtobufDoes(t *testing.T) {
	for name, c := range map[string]struct {
		message proto.Message
		payload string
	}{
		"missing required field": {new(descriptorpb.UninterpretedOption_NamePart), "\x0a\x01a"},
		"the same, nested":       {new(descriptorpb.UninterpretedOption), "\x12\x00"},
		"invalid UTF-8":          {new(wrapperspb.StringValue), "\x0a\x01\xff"},
	} {
		require.Error(t, proto.Unmarshal([]byte(c.payload), c.message), name)
		_, err := New(actor.NewActorSystem(), nil, nil).Decode(string(proto.MessageName(c.message)), []byte(c.payload), false)
		require.ErrorIs(t, err, ErrBadPayload, name)
	}
}
