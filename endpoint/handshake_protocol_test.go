package endpoint

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail/railtest"
	"railyard/wire"
	"railyard/wire/feature"
)

func TestAPeerWithoutARequiredFeatureIsRefused(t *testing.T) {
	g := newGround(t, railtest.KindPipe, 1)
	a, b := launch(t, g, g.near), launch(t, g, g.far)
	a.local.Offer.Features &^= 1 << 25
	for from, to := range map[*peer]*peer{a: b, b: a} {
		_, err := from.Connect(t.Context(), to.Address())
		require.ErrorContains(t, err, "lacks required wire features: packs")
	}
}

// offers returns the first two frames of a handshake.
func offers(dialer, acceptor feature.Protocol) (*wire.Challenge, *wire.Hello) {
	c, h := &wire.Challenge{Nonce: bytes.Repeat([]byte{1}, wire.NonceSize)}, &wire.Hello{Nonce: bytes.Repeat([]byte{2}, wire.NonceSize)}
	acceptor.Challenge(c)
	dialer.Hello(c, h)
	return c, h
}

func TestProofsCoverTheFirstWindow(t *testing.T) {
	offer := feature.Protocol{Version: wire.Version, Features: feature.All()}
	c, h := offers(offer, offer)
	key, a := []byte("key"), new(wire.Answer)
	hello, answer := session.HelloProof(key, c, h), session.AnswerProof(key, c, h, a)
	h.FirstWindow, a.FirstWindow = 1, 1
	require.False(t, session.SameProof(hello, session.HelloProof(key, c, h)))
	require.False(t, session.SameProof(answer, session.AnswerProof(key, c, h, a)))
}

func TestLaterReleaseNegotiatesDownToThisOne(t *testing.T) {
	today := feature.Protocol{Version: wire.Version, Features: feature.All()}
	later := feature.Protocol{Version: wire.Version + 2, Features: feature.All() | 1<<63}
	require.Equal(t, today, feature.Agree(offers(later, today)))
	require.Equal(t, today, feature.Agree(offers(today, later)))
	require.Equal(t, later.Version, feature.Agree(offers(later, later)).Version)
}

func TestProofsCoverBothOffers(t *testing.T) {
	offer := feature.Protocol{Version: 2, Features: feature.All() | 1<<63}
	for name, change := range map[string]func(*wire.Challenge, *wire.Hello){
		"acceptor's version":  func(c *wire.Challenge, _ *wire.Hello) { c.Version = 1 },
		"acceptor's features": func(c *wire.Challenge, _ *wire.Hello) { c.Features &^= 1 << 63 },
		"acceptor's nonce":    func(c *wire.Challenge, _ *wire.Hello) { c.Nonce[wire.NonceSize-1]++ },
		"dialer's version":    func(_ *wire.Challenge, h *wire.Hello) { h.Version = 1 },
		"dialer's features":   func(_ *wire.Challenge, h *wire.Hello) { h.Features = 0 },
		"dialer's nonce":      func(_ *wire.Challenge, h *wire.Hello) { h.Nonce[wire.NonceSize-1]++ },
	} {
		c, h := offers(offer, offer)
		hello, answer := session.HelloProof(callerSecret, c, h), session.AnswerProof(callerSecret, c, h, &wire.Answer{})
		change(c, h)
		require.NotEqual(t, hello, session.HelloProof(callerSecret, c, h), name)
		require.NotEqual(t, answer, session.AnswerProof(callerSecret, c, h, &wire.Answer{}), name)
	}
}

// Nodes at most one step of a rotation apart connect in either direction; after the last step the old secret is refused. The
// first steps give an open cluster its secret.
func TestSecretRotation(t *testing.T) {
	steps := [][2]string{{"", ""}, {"", "old"}, {"old", ""}, {"old", "new"}, {"new", "old"}, {"new", ""}}
	at := func(step int) func(*Config) {
		return func(c *Config) { c.Secret, c.AcceptSecret = []byte(steps[step][0]), []byte(steps[step][1]) }
	}
	for dialer := range steps {
		for acceptor := max(dialer-1, 0); acceptor <= min(dialer+1, len(steps)-1); acceptor++ {
			newBed(t, railtest.KindPipe, bedSpec{rails: 2, a: at(dialer), b: at(acceptor)}).allUp()
		}
	}
	for _, c := range [][2]func(*Config){{at(3), at(5)}, {at(0), at(2)}, {at(0), at(3)}, {at(1), at(5)}, {at(5), at(1)},
		{func(c *Config) { c.Secret = []byte("third") }, at(3)}} {
		g := newGround(t, railtest.KindPipe, 1)
		logs, observe := observed()
		a, b := launch(t, g, g.near, c[0]), launch(t, g, g.far, c[1], observe)
		eventually(t, "the dialer is refused", func() (bool, any) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			_, err := a.Connect(ctx, b.Address())
			require.Error(t, err)
			return len(closedLines(logs)) > 0, err
		})
		require.Empty(t, b.Endpoints())
	}
}

func TestInvalidHandshakeSettingsAreRejected(t *testing.T) {
	for _, c := range []Config{{Name: "Z\xfcrich"}, {Advertise: "\xff:1"}, {Name: string(make([]byte, wire.MaxName+1))}} {
		require.ErrorContains(t, c.checkHandshake(), "want valid UTF-8")
	}
	require.ErrorContains(t, (&Config{DisableFeatures: []string{"warp"}}).checkHandshake(), `"warp" is not a feature that can be turned off`)
	require.ErrorContains(t, (&Config{DisableFeatures: []string{"packs"}}).checkHandshake(), `(only these are: recalls, early-fences, sharing)`)
}
