package request

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCancelsAreForgotten(t *testing.T) {
	var cancels Cancels
	id := func(caller string, i int) ID { return ID{Caller: caller, Name: strconv.Itoa(i)} }
	const storm = 5*Remembered + 1
	for i := range storm {
		cancels.Cancel(id("a", i), context.Canceled)
	}
	_, remembered := cancels.Len()
	require.LessOrEqual(t, remembered, 2*Remembered)
	require.True(t, cancels.Has(id("a", storm-Remembered)))

	cancels.Answered(id("a", storm-Remembered))
	require.False(t, cancels.Has(id("a", storm-Remembered)))

	cancels.Cancel(id("b", 0), context.Canceled)
	cancels.SessionEnded("a")
	_, remembered = cancels.Len()
	require.Equal(t, 1, remembered)
	require.True(t, cancels.Has(id("b", 0)))
}
