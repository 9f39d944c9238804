package endpoint

import (
	"bytes"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"railyard/endpoint/session"
	"railyard/wire"
	"railyard/wire/feature"
)

// recordedHandshake is the first handshake between two nodes of v0.12.0.
type recordedHandshake struct {
	challenge wire.Challenge
	hello     wire.Hello
	answer    wire.Answer
	confirm   wire.Confirm
}

// readRecordedHandshake also checks that each frame is encoded to the same bytes again.
func readRecordedHandshake(t *testing.T) *recordedHandshake {
	t.Helper()
	text, err := os.ReadFile("testdata/handshake-v0.12.0.hex")
	require.NoError(t, err)
	r, lines := new(recordedHandshake), strings.Fields(string(text))
	kinds := []wire.Kind{wire.KindChallenge, wire.KindHello, wire.KindAnswer, wire.KindConfirm}
	for i, m := range []proto.Message{&r.challenge, &r.hello, &r.answer, &r.confirm} {
		recorded, err := hex.DecodeString(lines[i])
		require.NoError(t, err)
		require.NoError(t, wire.ReadHandshake(bytes.NewReader(recorded), kinds[i], m))
		require.Empty(t, m.ProtoReflect().GetUnknown())
		again, err := wire.AppendHandshake(nil, kinds[i], m)
		require.NoError(t, err)
		require.Equal(t, recorded, again)
	}
	return r
}

func TestTheRecordedHandshakeHasTodaysProofs(t *testing.T) {
	r := readRecordedHandshake(t)
	key := session.Key([]byte("the secret of a recorded handshake"), r.hello.GetToken(), r.hello.GetSession())
	require.Equal(t, r.hello.GetMac(), session.HelloProof(key, &r.challenge, &r.hello))
	require.Equal(t, r.answer.GetMac(), session.AnswerProof(key, &r.challenge, &r.hello, &r.answer))
	require.Equal(t, r.confirm.GetMac(), session.ConfirmProof(key, &r.challenge, &r.hello, &r.confirm))
}

func TestTheReleaseOfTheRecordedHandshakeIsRefused(t *testing.T) {
	r, today := readRecordedHandshake(t), feature.Protocol{Version: wire.Version, Features: feature.All()}
	require.Contains(t, feature.Lacking("it", r.challenge.GetFeatures()), "a release before v0.13.0")
	require.Contains(t, feature.Lacking("it", r.hello.GetFeatures()), "a release before v0.13.0")
	c, h := offers(today, today)
	require.Empty(t, feature.Lacking("it", c.GetFeatures())+feature.Lacking("it", h.GetFeatures()))
	require.Equal(t, today, feature.Agree(c, h), "the mark is no feature")
	const mark = 1 << 28
	require.EqualValues(t, mark|feature.Sharing, c.GetFeatures()^r.challenge.GetFeatures())
	require.EqualValues(t, mark|feature.Sharing, h.GetFeatures()^r.hello.GetFeatures())
}
