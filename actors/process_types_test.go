package actors

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/structpb"

	"railyard/wire"
)

// Messages of all sizes arrive, whatever the ones before were like: small ones in a row have the next taken for small.
func TestSizesThatChange(t *testing.T) { virtually(t, testSizesThatChange) }

func testSizesThatChange(t *testing.T) {
	a, b := node(t), node(t)
	_, got := b.inbox(t, "inbox")
	for round := range 3 {
		for i := range 2 * manySmall {
			size := i
			if i == manySmall+round || i == manySmall+round+1 {
				size = 4 * wire.MaxInline
			}
			s := strings.Repeat("x", size)
			a.sys.Root.Send(b.at("inbox"), text(s))
			require.Equal(t, s, textOf(t, next(t, got, "a message").message))
		}
	}
}

// One Go type may stand for several message types, and one process may get all of them.
func TestTypesThatChange(t *testing.T) { virtually(t, testTypesThatChange) }

func testTypesThatChange(t *testing.T) {
	a, b := node(t), node(t)
	_, got := b.inbox(t, "inbox")
	dynamic := dynamicpb.NewMessage(text("").ProtoReflect().Descriptor())
	dynamic.Set(dynamic.Descriptor().Fields().ByName("value"), protoreflect.ValueOfString("made at run time"))
	value, err := structpb.NewValue(1.5)
	require.NoError(t, err)
	for _, m := range []proto.Message{text("1"), text("2"), dynamic, dynamicpb.NewMessage(value.ProtoReflect().Descriptor()), dynamic, value} {
		a.sys.Root.Send(b.at("inbox"), m)
		there, _ := next(t, got, "a message").message.(proto.Message)
		assert.True(t, proto.Equal(m, there), "%v came as %v", m, there)
	}
}

// Messages that were generated before protobuf had reflection all come in one Go type.
type (
	oldOrder struct {
		Name string `protobuf:"bytes,1,opt,name=name,proto3"`
	}
	oldBill struct {
		Name string `protobuf:"bytes,1,opt,name=name,proto3"`
	}
)

func (*oldOrder) Reset()         {}
func (*oldOrder) String() string { return "an order" }
func (*oldOrder) ProtoMessage()  {}
func (*oldBill) Reset()          {}
func (*oldBill) String() string  { return "a bill" }
func (*oldBill) ProtoMessage()   {}

func TestOldMessagesKeepTheirTypes(t *testing.T) { virtually(t, testOldMessagesKeepTheirTypes) }

func testOldMessagesKeepTheirTypes(t *testing.T) {
	p := node(t).peer("127.0.0.1:1").process("inbox")
	for range 2 {
		assert.Contains(t, p.typeOf(protoadapt.MessageV2Of(&oldOrder{})).ref.S, "oldOrder")
		assert.Contains(t, p.typeOf(protoadapt.MessageV2Of(&oldBill{})).ref.S, "oldBill")
	}
}

func TestFieldsThatMustBeThere(t *testing.T) { virtually(t, testFieldsThatMustBeThere) }

func testFieldsThatMustBeThere(t *testing.T) {
	for m, want := range map[proto.Message]bool{
		text(""): false, &structpb.Struct{}: false, &descriptorpb.UninterpretedOption_NamePart{}: true,
		&descriptorpb.UninterpretedOption{}: true, &descriptorpb.FileOptions{}: true,
	} {
		assert.Equal(t, want, requires(m.ProtoReflect().Descriptor(), map[protoreflect.MessageDescriptor]bool{}), "%T", m)
	}
	a, b := node(t), node(t)
	err := a.Send(testContext(t), b.at("inbox"), &descriptorpb.UninterpretedOption{Name: []*descriptorpb.UninterpretedOption_NamePart{{}}})
	require.ErrorContains(t, err, "name_part")
}
