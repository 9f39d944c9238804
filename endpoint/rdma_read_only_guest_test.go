//go:build guest

package endpoint

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/rail/verbs"
	"railyard/rma"
)

// A private mapping is copied, because pinning it would duplicate the file in anonymous memory.
func TestGuestReadOnlyMappingGoesInPlaceIfShared(t *testing.T) {
	const size = 256 << 10
	for name, flags := range map[string]int{"private": unix.MAP_PRIVATE, "shared": unix.MAP_SHARED} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "weights")
			require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("weights!"), size/8), 0o600))
			file, err := os.Open(path)
			require.NoError(t, err)
			defer file.Close()
			weights, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ, flags)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, unix.Munmap(weights)) })

			bd, kind := verbsBed(t, 1, verbs.Config{})
			region, err := bd.b.Regions().Register(weights, rma.RemoteRead)
			require.NoError(t, err)
			target := bd.a.register(t, size, rma.RemoteRead|rma.RemoteWrite)
			check := func(what string, inPlace uint64, transfer func() error) {
				eventually(t, what+" takes its way", func() (bool, any) {
					before := kind.Stats()
					clear(target.Bytes())
					require.NoError(t, transfer())
					require.True(t, bytes.Equal(weights, target.Bytes()))
					after := kind.Stats()
					if flags == unix.MAP_PRIVATE {
						return after.Copied.RegistrationFailed > before.Copied.RegistrationFailed, after
					}
					return after.ZeroCopyBytes-before.ZeroCopyBytes == inPlace, after
				})
			}
			check("a put", size, func() error { return bd.back().Put(t.Context(), target.Key(), 0, weights) })
			check("a get", 2*size, func() error { return bd.ab.Get(t.Context(), region.Key(), 0, target.Bytes()) })
			require.NoError(t, region.Revoke())
			require.Error(t, bd.ab.Get(t.Context(), region.Key(), 0, target.Bytes()))
		})
	}
}
