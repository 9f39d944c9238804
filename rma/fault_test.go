package rma

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// halfReadable returns two pages, of which the second faults.
func halfReadable(t *testing.T) []byte {
	t.Helper()
	page := os.Getpagesize()
	b, err := unix.Mmap(-1, 0, 2*page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, unix.Munmap(b)) })
	require.NoError(t, unix.Mprotect(b[page:], unix.PROT_NONE))
	return b
}

func TestProbeNamesTheSourceThatFaults(t *testing.T) {
	var g Gather
	g.Add([]byte("header"))
	g.Add([]byte("payload"))
	g.AddPlace(Place{Source: []byte("placed")})
	require.True(t, g.Probe())

	g.Add(halfReadable(t))
	require.False(t, g.Probe())
	require.Equal(t, []int{2}, g.Unreadable)
	require.False(t, g.Places[0].Unreadable)

	g.Reset()
	g.Add([]byte("header"))
	g.AddPlace(Place{Source: halfReadable(t)})
	require.False(t, g.Probe())
	require.Empty(t, g.Unreadable)
	require.True(t, g.Places[0].Unreadable)
}

func TestFindFaultsLooksOnlyAtTheGivenBytes(t *testing.T) {
	var g Gather
	g.Add([]byte("header"))
	g.Add(halfReadable(t))
	readable := len("header") + os.Getpagesize()
	require.False(t, g.FindFaults(0, readable))
	require.True(t, g.FindFaults(readable, 1))
	require.Equal(t, []int{1}, g.Unreadable)
}
