package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

func TestJudgeDecidesOnHello(t *testing.T) {
	there := Standing{First: true, There: true, Agreed: true, Silent: true, Fresh: true}
	for name, c := range map[string]struct {
		change func(*Standing)
		want   Verdict
	}{
		"names the existing session":                     {func(s *Standing) { s.Ours = true }, Joins},
		"names the existing session and is marked first": {func(s *Standing) { s.Ours, s.There = true, true }, Joins},
		"joins an unknown session":                       {func(s *Standing) { s.First = false }, Unknown},
		"joins while no session exists":                  {func(s *Standing) { s.First, s.There = false, false }, Unknown},
		"first contact":                                  {func(s *Standing) { s.There = false }, Opens},
		"simultaneous, the peer wins":                    {func(s *Standing) { s.Agreed, s.Opener = false, true }, Yields},
		"simultaneous, with an old challenge":            {func(s *Standing) { s.Agreed, s.Opener, s.Fresh = false, true, false }, Yields},
		"simultaneous, we win":                           {func(s *Standing) { s.Agreed, s.Opener, s.Said, s.Lower = false, true, true, true }, Busy},
		"simultaneous, but our Hello is unsent":          {func(s *Standing) { s.Agreed, s.Opener, s.Lower = false, true, true }, Yields},
		"new session while the old one is heard":         {func(s *Standing) { s.Silent = false }, Alive},
		"challenge older than the existing session":      {func(s *Standing) { s.Fresh = false }, Stale},
		"reopens an ended session":                       {func(s *Standing) { s.Ended = true }, Unknown},
		"reopens an ended session while none exists":     {func(s *Standing) { s.Ended, s.There = true, false }, Unknown},
		"new session while the old one is silent":        {func(*Standing) {}, Replaces},
		"new session after one that we opened":           {func(s *Standing) { s.Opener, s.Lower = true, true }, Replaces},
	} {
		t.Run(name, func(t *testing.T) {
			s := there
			c.change(&s)
			require.Equal(t, c.want, s.Judge())
		})
	}
}

// The peer's first generation must be accepted, however many numbers our own dials have used up.
func TestYieldRestartsGenerationNumbers(t *testing.T) {
	s, err := New(Config{Opener: true}, rma.NewTable(nil, 0))
	require.NoError(t, err)
	theirs := s.Lane(0).NextGeneration()
	for range 20 {
		require.True(t, s.Lane(0).Reserve(s.Lane(0).NextGeneration()))
	}
	require.False(t, s.Lane(0).Reserve(theirs))
	s.Yield()
	require.True(t, s.Lane(0).Reserve(theirs))
	require.False(t, s.Lane(0).NextGeneration().Dialer(), "we now number our dials as the acceptor")
}

// newSessionWithRail returns a session with one attached generation.
func newSessionWithRail(t *testing.T) (*Session, *Generation) {
	t.Helper()
	s, err := New(Config{Opener: true}, rma.NewTable(nil, 0))
	require.NoError(t, err)
	require.True(t, s.Silent(), "the peer has never been heard")
	require.Zero(t, s.SilentSince())
	g := s.Lane(0).Attach(1*time.Second, s.Lane(0).NextGeneration(), nil)
	require.NotNil(t, g)
	return s, g
}

func TestSilenceBeginsWhenLastRailIsSuspectOrLost(t *testing.T) {
	s, g := newSessionWithRail(t)
	require.False(t, s.Silent())
	other := s.Lane(1).Attach(2*time.Second, s.Lane(1).NextGeneration(), nil)
	s.Suspect(3*time.Second, g, nil)
	require.False(t, s.Silent(), "the other rail is heard")
	s.Lost(4*time.Second, other, ErrFenced)
	require.True(t, s.Silent())
	require.Equal(t, 4*time.Second, s.SilentSince())
	s.Trust(5*time.Second, g)
	require.False(t, s.Silent())
	s.Suspect(6*time.Second, g, nil)
	s.Lost(7*time.Second, g, ErrFenced)
	require.True(t, s.Silent())
	require.Equal(t, 6*time.Second, s.SilentSince(), "the silence began with the suspicion")
}

func TestGreetDetectsRestartOnlyWhenSilent(t *testing.T) {
	s, g := newSessionWithRail(t)
	one, two := wire.NodeID{1}, wire.NodeID{2}
	require.Equal(t, Meant, s.Greet(true, one, one))
	require.Equal(t, Meant, s.Greet(false, one, two), "the session has no peer yet")
	require.Equal(t, Stranger, s.Greet(true, one, two))
	s.Suspect(2*time.Second, g, nil)
	require.Equal(t, Restarted, s.Greet(true, one, two))
}

func TestStillWaitsForReadInProgress(t *testing.T) {
	s, g := newSessionWithRail(t)
	require.False(t, s.Still(), "the session is not closed")
	var sc rma.Scatter
	require.NoError(t, g.Want(2*time.Second, &sc))
	s.Close(3*time.Second, ErrFenced)
	require.False(t, s.Still(), "a read call is in progress")
	deliveries, _ := received(g, 4*time.Second, &sc, 0)
	require.Empty(t, deliveries)
	require.True(t, s.Still())
}

func TestEchoesRequiresCurrentNonce(t *testing.T) {
	c := &wire.Challenge{Nonce: []byte("fresh")}
	require.True(t, Echoes(c, &wire.Hello{Challenge: []byte("fresh")}))
	require.False(t, Echoes(c, &wire.Hello{Challenge: []byte("stale")}))
	require.False(t, Echoes(c, &wire.Hello{}))
}
