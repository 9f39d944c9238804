package wire

import (
	"compress/gzip"
	"encoding/hex"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The fixture has one line for each of the samples, as v0.12.0 has encoded it. A new sample goes to the end of their list.
func TestFramesKeepTheirRecordedBytes(t *testing.T) {
	file, err := os.Open("testdata/v0.12.0.hex.gz")
	require.NoError(t, err)
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	require.NoError(t, err)
	text, err := io.ReadAll(unpacked)
	require.NoError(t, err)
	lines, today := strings.Fields(string(text)), samples()
	require.Len(t, lines, 40)
	for i, line := range lines {
		recorded, err := hex.DecodeString(line)
		require.NoError(t, err)
		again, h, _, err := reencode(recorded)
		require.NoError(t, err)
		require.Equal(t, recorded, again, "sample %d, a %s, is read differently", i, h.Kind)
		require.Equal(t, recorded, today[i], "sample %d, a %s, is written differently", i, h.Kind)
	}
}
