package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnfencedRetiredRoundTrip(t *testing.T) {
	frame := (&Retired{Rail: 1, Generation: 3, Count: 9, Unfenced: true}).Append(nil)
	require.EqualValues(t, 8, frame[1])
	h, err := ParseHeader(frame)
	require.NoError(t, err)
	got, err := ParseRetired(h, frame, nil)
	require.NoError(t, err)
	require.True(t, got.Unfenced)
}

func TestOnlyALimitAnswerMayBePending(t *testing.T) {
	for code, valid := range map[Code]bool{CodeLimit: true, CodeRevoked: false} {
		sent := Mapped{Ask: 1, Code: code, Pending: true}
		frame := sent.Append(nil)
		h, err := ParseHeader(frame)
		require.NoError(t, err)
		got, err := ParseMapped(h, frame)
		require.Equal(t, valid, err == nil, "%v: %v", code, err)
		require.Equal(t, sent, got)
	}
}
