//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func mapsOf(paths ...string) string {
	var b strings.Builder
	b.WriteString("7f0000000000-7f0000001000 rw-p 00000000 00:00 0 \n")
	for _, path := range paths {
		b.WriteString(strings.Repeat("7f0000001000-7f0000002000 r-xp 00000000 08:01 42                   "+path+"\n", 2))
	}
	return b.String()
}

func TestReleaseComesFromTheLoadedFiles(t *testing.T) {
	const library = "/usr/lib/libibverbs.so.1.14.50.0"
	for name, c := range map[string]struct {
		provider string
		files    []string
		want     release
	}{
		"no provider is loaded":     {"mlx5", []string{library}, release{50, 0}},
		"replaced by an upgrade":    {"mlx5", []string{"/my lib/libibverbs.so.1.14.39.2 (deleted)"}, release{39, 2}},
		"an older provider":         {"mlx5", []string{library, "/usr/lib/libmlx5.so.1.22.39.0"}, release{39, 0}},
		"two providers":             {"mlx5", []string{library, "/a/libmlx5.so.1.24.50.0", "/b/libmlx5.so.1.22.39.0"}, release{39, 0}},
		"provider beside it":        {"bnxt_re", []string{library, "/usr/lib/libibverbs/libbnxt_re-rdmav34.so"}, release{50, 0}},
		"a vendor's provider":       {"bnxt_re", []string{library, "/usr/local/lib/libbnxt_re-rdmav34.so"}, release{}},
		"no version":                {"mlx5", []string{"/usr/lib/libibverbs.so.1"}, release{}},
		"only the interface's":      {"mlx5", []string{"/usr/lib/libibverbs.so.1.0.0"}, release{}},
		"a vendor's numbers":        {"mlx5", []string{"/usr/lib/libibverbs.so.1.14.2307.0"}, release{}},
		"a vendor's suffix":         {"mlx5", []string{"/usr/lib/libibverbs.so.1.14.43.0mlnx"}, release{}},
		"the process hides its map": {"mlx5", nil, release{}},
	} {
		require.Equal(t, c.want, loadedRelease(mapsOf(c.files...), c.provider), name)
	}
}

func TestBugsEndWithTheirFixes(t *testing.T) {
	for _, c := range []struct {
		provider string
		releases []release
		off      []feature
	}{
		{"mlx5", []release{{}, {27, 0}, {28, 7}, {37, 2}, {39, 1}, {40, 0}}, []feature{featureWindows}},
		{"mlx5", []release{{28, 8}, {39, 2}, {39, 13}, {40, 1}, {41, 0}, {100, 0}}, nil},
		{"bnxt_re", []release{{}, {37, 1}, {38, 0}, {47, 0}, {50, 3}, {51, 1}, {56, 0}}, []feature{featureInline}},
		{"bnxt_re", []release{{36, 0}, {37, 2}, {46, 0}, {50, 4}, {56, 1}, {57, 0}}, nil},
		{"bnxt_re", []release{{51, 0}}, []feature{featureRails}},
		{"irdma", []release{{}, {39, 0}}, nil},
		{"", []release{{}, {39, 0}}, nil},
	} {
		for _, r := range c.releases {
			var off []feature
			for _, bug := range bugsIn(c.provider, r) {
				off = append(off, bug.feature)
			}
			require.Equal(t, c.off, off, "%s of %s", c.provider, r)
		}
	}
}

func TestDescriptionNamesAProviderOfAnotherRelease(t *testing.T) {
	text, limited := describeLibrary(mapsOf("/lib/libibverbs.so.1.14.44.0", "/lib/libmlx5.so.1.22.39.0"), []string{"mlx5", "irdma"})
	require.True(t, limited)
	require.Regexp(t, `^rdma-core 44.0; the mlx5 provider is from rdma-core 39.0; memory windows [^;]*39.2[^;]*$`, text)
}
