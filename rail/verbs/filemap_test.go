//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestFileMappingsThatOverlapAreFound(t *testing.T) {
	const maps = `1000-2000 rw-p 00000000 00:00 0 
2000-3000 rw-s 00000000 103:02 17                  /data/a file (deleted)
3000-4000 rw-p 00000000 103:02 18                  /data/private
4000-5000 rw-s 00000000 00:01 19                   /dev/zero (deleted)
5000-6000 rw-p 00000000 00:10 20                   /anon_hugepage (deleted)
`
	file, anonymous := mapping{unix.Mkdev(0x103, 2), "/data/a file (deleted)", true}, mapping{unix.Mkdev(0, 1), "/dev/zero (deleted)", true}
	private := mapping{unix.Mkdev(0x103, 2), "/data/private", false}
	for span, want := range map[[2]uintptr][]mapping{
		{0x1000, 0x2000}: nil,
		{0x1000, 0x2001}: {file},
		{0x3000, 0x4000}: {private},
		{0x5000, 0x6000}: nil,
		{0x2fff, 0x4001}: {file, private, anonymous},
	} {
		got, err := fileMappings(strings.NewReader(maps), span[0], span[1])
		require.NoError(t, err)
		require.Equal(t, want, got, "%x", span)
	}
	_, err := fileMappings(strings.NewReader("nonsense\n"), 0, 1)
	require.Error(t, err)
	require.False(t, mapping{device: unix.Mkdev(4000, 4000)}.inMemory(), "an unknown file system may need writeback")
}
