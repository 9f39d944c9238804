package actors

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint"
)

func TestAnotherNodeDecodesAnEncodedMessage(t *testing.T) {
	virtually(t, testAnotherNodeDecodesAnEncodedMessage)
}

func testAnotherNodeDecodesAnEncodedMessage(t *testing.T) {
	register := func(c *Config) { c.JSONTypes = map[string]any{"order": &order{}} }
	a, b := node(t, register), node(t, register)
	pass := func(message any) any {
		encoded, err := a.Encode(message)
		require.NoError(t, err)
		decoded, err := b.Decode(encoded)
		require.NoError(t, err)
		clear(encoded)
		return decoded
	}
	require.Equal(t, "protobuf", textOf(t, pass(text("protobuf"))))
	require.Equal(t, &order{ID: 7}, pass(&order{ID: 7}))
	raw := []byte("raw")
	require.Equal(t, []byte("raw"), pass(raw))
	require.Equal(t, "raw", string(raw))

	_, err := a.Encode(nil)
	require.ErrorIs(t, err, ErrNilMessage)
	_, err = a.Encode(struct{}{})
	require.ErrorIs(t, err, ErrNotProtobuf)
	_, err = b.Decode(nil)
	require.ErrorIs(t, err, ErrBadPayload)
	_, err = b.Decode([]byte("\x07unknown"))
	require.ErrorIs(t, err, ErrUnknownType)
}

func TestANodeKnowsItsSystemItsAddressAndItsEnd(t *testing.T) {
	virtually(t, testANodeKnowsItsSystemItsAddressAndItsEnd)
}

func testANodeKnowsItsSystemItsAddressAndItsEnd(t *testing.T) {
	system := quietSystem()
	n := nodeIn(t, system)
	require.Same(t, system, n.ActorSystem())
	_, err := n.Connect(testContext(t), n.Address())
	require.ErrorIs(t, err, endpoint.ErrOwnAddress)

	select {
	case <-n.Done():
		t.Fatal("a running node is done")
	default:
	}
	require.NoError(t, n.Shutdown(testContext(t)))
	<-n.Done()
}
