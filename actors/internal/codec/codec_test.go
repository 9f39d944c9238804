package codec

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"railyard/internal/base/peerclock"
)

// header lets tests make protoactor's headers.
func header(m map[string]string) actor.ReadonlyMessageHeader {
	h, _, _ := actor.UnwrapEnvelope(&actor.MessageEnvelope{Header: m})
	return h
}

func TestHeadersRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.MapOf(rapid.String(), rapid.String()).Draw(t, "headers")
		b := AppendHeaders(nil, header(m))
		require.Equal(t, b, AppendHeaders(nil, header(maps.Clone(m))), "the bytes depend on the map's order")
		got, err := ParseHeaders(b, noWait)
		require.NoError(t, err)
		require.Len(t, got, len(m))
		for k, v := range m {
			require.Equal(t, v, got[k])
		}
		if len(b) > 0 {
			_, err = ParseHeaders(b[:rapid.IntRange(1, len(b)).Draw(t, "cut")-1], noWait)
			_ = err // any answer but a panic
		}
	})
}

func TestBadHeadersAreRefused(t *testing.T) {
	for _, b := range [][]byte{{5}, {1, 'k'}, {1, 'k', 9, 'v'}, {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}} {
		_, err := ParseHeaders(b, noWait)
		require.ErrorIs(t, err, ErrBadHeaders, "%v", b)
	}
}

func TestCodec(t *testing.T) {
	c := New(actor.NewActorSystem(), nil, nil)
	for range 2 { // looked up, then remembered
		b, err := proto.Marshal(wrapperspb.String("hello"))
		require.NoError(t, err)
		m, err := c.Decode("google.protobuf.StringValue", b, false)
		require.NoError(t, err)
		require.Equal(t, "hello", m.(*wrapperspb.StringValue).Value)
		_, err = c.Decode("no.such.Type", b, false)
		require.ErrorIs(t, err, ErrUnknownType)
		_, err = c.Decode("", b, false)
		require.ErrorIs(t, err, ErrUnknownType)
		_, err = c.Decode("google.protobuf.StringValue", []byte{0xff}, false)
		require.ErrorIs(t, err, ErrBadPayload)
	}
	_, remembered := c.types.Get("no.such.Type")
	require.False(t, remembered, "peers could fill the memory with names that they make up")
}

func FuzzParseHeaders(f *testing.F) {
	f.Add(AppendHeaders(nil, header(map[string]string{"a": "b", "": ""})))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := ParseHeaders(b, noWait)
		if err != nil || len(m) == 0 {
			return
		}
		again, err := ParseHeaders(AppendHeaders(nil, header(m)), noWait)
		require.NoError(t, err)
		require.Equal(t, m, again)
	})
}

func noWait(peerclock.Time) time.Duration { return 0 }

func TestDeadlineLosesTheTimeThatItsMessageHasWaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := time.Now().Add(time.Second)
		b := AppendDeadline(nil, want)
		time.Sleep(time.Minute)
		headers, err := ParseHeaders(b, func(sent peerclock.Time) time.Duration { return time.Duration(peerclock.Now() - sent) })
		require.NoError(t, err)
		got, _ := Deadline(header(headers))
		require.Zero(t, got.Sub(want))
		require.Len(t, headers, 1)
	})
}
