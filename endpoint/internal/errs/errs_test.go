package errs

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

func TestJoinSkipsNilAndKeepsEveryCauseOnOneLine(t *testing.T) {
	require.NoError(t, Join(nil, nil))
	require.Equal(t, io.EOF, Join(nil, io.EOF))
	err := Join(io.EOF, nil, io.ErrShortWrite)
	require.EqualError(t, err, "EOF; short write")
	require.ErrorIs(t, err, io.EOF)
	require.ErrorIs(t, err, io.ErrShortWrite)
}

func TestRecoverTurnsAPanicIntoAnError(t *testing.T) {
	require.Equal(t, io.EOF, Recover(func() error { return io.EOF }))
	var bug *rail.PanicError
	require.ErrorAs(t, Recover(func() error { panic("boom") }), &bug)
	require.Equal(t, "boom", bug.Value)
	require.NotEmpty(t, bug.Stack)
}
