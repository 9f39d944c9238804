package codec

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"
)

// A message that keeps its payload is the one that protobuf makes of a copy, whatever the payload is.
func TestKeepingAPayloadChangesNothing(t *testing.T) {
	kinds := []proto.Message{&wrapperspb.BytesValue{}, &anypb.Any{}, &descriptorpb.UninterpretedOption{}, &wrapperspb.StringValue{}}
	rapid.Check(t, func(t *rapid.T) {
		var payload []byte
		for range rapid.IntRange(0, 4).Draw(t, "fields") {
			number := protowire.Number(rapid.SampledFrom([]int{1, 2, 7, 9}).Draw(t, "number"))
			if rapid.IntRange(0, 3).Draw(t, "kind") == 0 {
				payload = protowire.AppendVarint(protowire.AppendTag(payload, number, protowire.VarintType), 5)
				continue
			}
			payload = protowire.AppendTag(payload, number, protowire.BytesType)
			payload = protowire.AppendBytes(payload, rapid.SliceOfN(rapid.ByteRange('a', 'c'), 0, 40).Draw(t, "value"))
		}
		payload = payload[:len(payload)-rapid.IntRange(0, min(3, len(payload))).Draw(t, "cut")]
		kind := rapid.SampledFrom(kinds).Draw(t, "message").ProtoReflect()

		want, got := kind.New().Interface(), kind.New().Interface()
		errWant := proto.Unmarshal(payload, want)
		_, err := mergeOwned(payload, got)
		require.Equal(t, errWant == nil, err == nil, "%v: %v", errWant, err)
		if err == nil {
			require.True(t, proto.Equal(want, got), "%v: %v", want, got)
		}
	})
}

func TestBulkDataOfAMessageStaysWhereItHasCome(t *testing.T) {
	payload, err := proto.Marshal(&anypb.Any{TypeUrl: "what it is", Value: make([]byte, 1<<20)})
	require.NoError(t, err)
	m := new(anypb.Any)
	kept, err := mergeOwned(payload, m)
	require.NoError(t, err)
	require.True(t, kept)
	require.Same(t, &payload[len(payload)-1], &m.Value[len(m.Value)-1])
	kept, err = mergeOwned(payload[:12], new(anypb.Any))
	require.NoError(t, err)
	require.False(t, kept, "a name is copied")
}
