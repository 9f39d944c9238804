package mem

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestOnlyFaultsAreCaught(t *testing.T) {
	page := os.Getpagesize()
	b, err := unix.Mmap(-1, 0, 3*page, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANON)
	require.NoError(t, err)
	defer func() { require.NoError(t, unix.Munmap(b)) }()
	require.NoError(t, unix.Mprotect(b[page:2*page], unix.PROT_NONE))
	require.True(t, Readable(b[:page]))
	require.False(t, Readable(b[7:page+1]))
	require.False(t, Readable(b))
	require.False(t, Copy(b, []byte{1}))
	require.PanicsWithValue(t, "bug", func() { Try(func() { panic("bug") }) })
	require.False(t, debug.SetPanicOnFault(false), "the goroutine's setting is restored")
}
