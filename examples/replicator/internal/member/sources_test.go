package member

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/spare"
)

// TestSources: memory serves again when neither a put nor the member needs it, in whichever order that comes.
func TestSources(t *testing.T) {
	s := make(sources)
	data := *spare.Take(5000)
	s.read(data)
	s.read(data)
	s.left(data)
	s.spent(data)
	require.NotNil(t, s[&data[0]].spent, "a put reads from it")
	s.left(data)
	require.Empty(t, s)

	data = *spare.Take(5000)
	s.read(data)
	s.left(data)
	require.Empty(t, s)
	s.spent(data)
	require.Empty(t, s)
}
