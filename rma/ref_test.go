package rma_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/rma"
	"railyard/wire"
)

func sampleRef() rma.RefFields {
	key := rma.NewKey(rma.KeyConfig{Region: 7, Token: wire.Token([]byte("SECRETsecret1234")), Len: 100, Rights: rma.RemoteRead})
	return rma.RefFields{Node: "10.0.0.1:7400", Incarnation: wire.NodeID{1, 2, 3}, Key: key, Offset: 10, Len: 50}
}

// Applications may store a Ref, and nodes of different releases exchange them.
func TestRefFormatIsStable(t *testing.T) {
	const fixture = "gQAAAAraX1oAAAAAAAAACgAAAAAAAAAyAQIDAAAAAAAAAAAAAAAAAAECAABTUlVyAAAAAAAAAAcAAAAAAAAAZFNFQ1JFVHNlY3JldDEyMzQxMC4wLjAuMTo3NDAw"
	require.Equal(t, fixture, base64.StdEncoding.EncodeToString(sampleRef().Ref()))
}

func TestRefAndKeySurviveMessages(t *testing.T) {
	type message struct {
		Ref       rma.Ref
		Key, None rma.Key
		Keys      map[string]*rma.Key
	}
	f := sampleRef()
	sent, got := message{Ref: f.Ref(), Key: f.Key, Keys: map[string]*rma.Key{"a": &f.Key}}, message{}
	text, err := json.Marshal(sent)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &got))
	require.Equal(t, sent, got)

	encoded, err := proto.Marshal(&wrapperspb.BytesValue{Value: f.Ref()})
	require.NoError(t, err)
	var decoded wrapperspb.BytesValue
	require.NoError(t, proto.Unmarshal(encoded, &decoded))
	fields, err := rma.Ref(decoded.GetValue()).Fields()
	require.NoError(t, err)
	require.Equal(t, f, fields)
}

func TestBadKeyInJSONIsRefused(t *testing.T) {
	for _, text := range []string{`""`, `"AAAA"`, `"not base64"`, `1`, `[1]`, `true`, `{"region":1}`} {
		require.ErrorIs(t, json.Unmarshal([]byte(text), new(rma.Key)), rma.ErrMalformed, text)
	}
	for _, text := range []string{`null`, `{}`, `{ }`} {
		var key rma.Key
		require.NoError(t, json.Unmarshal([]byte(text), &key), text)
		require.True(t, key.IsZero())
	}
}

func TestDamagedRefIsRefused(t *testing.T) {
	good := sampleRef().Ref()
	for i := range good {
		flipped := rma.Ref(bytes.Clone(good))
		flipped[i] ^= 1
		for _, bad := range []rma.Ref{flipped, good[:i], good[i+1:]} {
			_, err := bad.Fields()
			require.ErrorIs(t, err, rma.ErrMalformed)
			require.Zero(t, bad.Len())
		}
	}
	outside := sampleRef()
	outside.Len = math.MaxUint64
	_, err := outside.Ref().Fields()
	require.ErrorIs(t, err, rma.ErrMalformed)
}

func TestSliceOnlyNarrows(t *testing.T) {
	ref := sampleRef().Ref()
	part, err := ref.Slice(5, 45)
	require.NoError(t, err)
	part, err = part.Slice(40, 5)
	require.NoError(t, err)
	f, err := part.Fields()
	require.NoError(t, err)
	require.Equal(t, [2]uint64{55, 5}, [2]uint64{f.Offset, f.Len})
	for _, r := range [][2]int{{0, 51}, {51, 0}, {-1, 1}, {1, -1}, {math.MaxInt, math.MaxInt}} {
		_, err := ref.Slice(r[0], r[1])
		require.ErrorIs(t, err, rma.ErrBounds, r)
	}
}

func TestLogsShowOnlyFingerprints(t *testing.T) {
	f := sampleRef()
	for _, v := range []fmt.Stringer{f.Key, f.Ref()} {
		var log bytes.Buffer
		slog.New(slog.NewJSONHandler(&log, nil)).Info("", "v", v)
		var line struct{ V string }
		require.NoError(t, json.Unmarshal(log.Bytes(), &line))
		require.Equal(t, v.String(), line.V)
		for _, verb := range []string{"%v", "%#v", "%s", "%x", "%d"} {
			require.Equal(t, v.String(), fmt.Sprintf(verb, v))
		}
		mustNotLeak(t, v.String())
	}
}
