package cause

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheTrueCauseMatchesAContextError(t *testing.T) {
	dial := &net.OpError{Op: "dial", Err: context.DeadlineExceeded}
	err := fmt.Errorf("%w: %w: %w", io.ErrShortWrite, dial, context.Canceled)
	for _, cause := range []error{nil, io.ErrClosedPipe, context.Canceled, context.DeadlineExceeded} {
		got := Of(err, cause)
		for _, target := range []error{io.ErrClosedPipe, context.Canceled, context.DeadlineExceeded} {
			require.Equal(t, errors.Is(cause, target), errors.Is(got, target), "%v as the cause, and %v as the target", cause, target)
		}
		require.ErrorIs(t, got, io.ErrShortWrite)
		require.ErrorAs(t, got, new(*net.OpError))
		require.Contains(t, got.Error(), err.Error())
	}
}

func TestOtherErrorsStayAsTheyAre(t *testing.T) {
	require.NoError(t, Of(nil, io.ErrShortWrite))
	require.Same(t, io.ErrShortWrite, Hide(io.ErrShortWrite))
}
