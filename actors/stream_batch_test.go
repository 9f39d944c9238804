package actors

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// Writes that share a put arrive without a later write or Close, and their credit comes back exactly.
func TestBatchedStreamWrites(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	overEach(t, func(t *testing.T, change ...func(*Config)) {
		a, b := node(t, change...), node(t, append(change, func(c *Config) { c.StreamWindow = 256 << 10 })...)
		from, to := openStream(t, a, b)
		require.NoError(t, errors.Join(from.SetDeadline(time.Now().Add(2*time.Minute)), to.SetDeadline(time.Now().Add(2*time.Minute))))
		want, got := make([]byte, 8*17_000), make([]byte, 8*17_000)
		_, _ = rand.Read(want)
		write := func() {
			for piece := range slices.Chunk(want, 17_000) {
				piece[0]++
				_, err := from.Write(piece)
				require.NoError(t, err)
			}
		}
		read := func() {
			_, err := io.ReadFull(to, got)
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, got))
		}
		for range 500 {
			write()
			read()
		}
		write()
		require.NoError(t, a.Shutdown(testContext(t)))
		read()
	})
}
