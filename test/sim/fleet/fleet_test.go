package fleet

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

func TestSeedsPassAndReachEveryCase(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	total := make(tally)
	for seed := range uint64(8) {
		require.Nil(t, newWorld(seed+1, total).play(), "seed %d", seed+1)
	}
	for _, what := range []string{
		"crashes", "leaves", "NIC is removed", "drain is complete", "drain refused for the last path", "drains confirmed to a peer",
		"reports sent by message", "reports sent by probe", "lists sent", "requests to close an emptied connection",
		"writes on a standby rail", "yields to the peer's session", "session ends: the peer has restarted",
	} {
		require.Positive(t, total[what], what)
	}
}

func TestSeedReplaysTheSameRun(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	trace := func(seed uint64) []byte {
		w, hash := newWorld(seed, make(tally)), sha256.New()
		w.trace = hash
		w.play()
		return hash.Sum(nil)
	}
	first := trace(1)
	require.Equal(t, first, trace(1))
	require.NotEqual(t, first, trace(2))
}

func TestBadArgumentsAreRefused(t *testing.T) {
	for _, args := range [][]string{{"--seeds", "0"}, {"--seeds", "x"}, {"17"}} {
		var out strings.Builder
		require.Equal(t, 2, Main(args, &out), args)
		require.NotEmpty(t, out.String())
	}
}
