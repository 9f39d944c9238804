package store

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/diskwatch"
)

func TestFailedReadIsRememberedUntilTheDiskIsAskedAgain(t *testing.T) {
	d := newDisk()
	s := open(t, small(d))
	write(t, s, 0, content(Extent, 1))
	write(t, s, Extent, content(Extent, 1))
	settle(t, s)
	reads := 0
	d.setFault(func(_, what string) error {
		if what != "read" {
			return nil
		}
		if reads++; reads == 2 {
			return syscall.EIO
		}
		return nil
	})
	b := make([]byte, 2*Extent)
	n, err := s.TryRead(b, 0)
	require.ErrorIs(t, err, syscall.EIO)
	assert.Equal(t, Extent, n)
	_, err = s.TryRead(b[n:], int64(n))
	require.ErrorIs(t, err, syscall.EIO)
	bad, _, err := s.TryReadUnverified(1, b[:Extent])
	require.NoError(t, err)
	assert.EqualValues(t, allBlocks, bad)
	assert.Equal(t, 2, reads)

	require.NoError(t, s.Read(b, 0))
	_, err = s.TryRead(b, 0)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

func TestCopyOfARepairedBlockLastsAsLongAsItIsNeeded(t *testing.T) {
	d := newDisk()
	cfg := small(d)
	cfg.Watch = new(diskwatch.Watch)
	s := open(t, cfg)
	d.setFault(func(name, what string) error {
		if name == "image" && what == "read" {
			return syscall.EIO
		}
		return nil
	})
	for _, at := range []int64{0, Block} {
		_, err := s.FillBlock(t.Context(), at, 1, content(Block, 1))
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool {
		_, err := cfg.Watch.Poll(0)
		return err != nil
	}, patience, time.Millisecond, "the repair did not hold")
	settle(t, s)
	assert.Equal(t, content(2*Block, 1), read(t, s, 0, 2*Block))

	write(t, s, 0, content(Block, 2))
	settle(t, s)
	require.ErrorIs(t, s.Read(make([]byte, Block), 0), syscall.EIO, "the copy is out of date")

	d.setFault(nil)
	require.Eventually(t, func() bool {
		return s.Read(make([]byte, 2*Block), 0) == nil && !s.image.bad.some.Load()
	}, patience, time.Millisecond, "the disk works again")
	require.NoError(t, s.Close())
}

func TestCopiesAreBounded(t *testing.T) {
	bad := newBadBlocks()
	for i := range int64(2 * maxCopies) {
		bad.keep(i*Block, zeroBlock[:])
	}
	assert.Len(t, bad.copies, maxCopies)
	assert.Len(t, bad.due, maxCopies)
}

func TestReadFromDiskSeesTheLatestWrite(t *testing.T) {
	s := open(t, small(Dir(t.TempDir())))
	write(t, s, Block, content(Block, 1))
	settle(t, s)
	got, err := readFromDisk(s.image.file, Block)
	require.NoError(t, err)
	assert.Equal(t, content(Block, 1), got)
	require.NoError(t, s.Close())
}
