package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEverySequenceOfUpToFiveEventsKeepsTheContract(t *testing.T) {
	for length := 1; length <= 5; length++ {
		_, err := check(length)
		require.NoError(t, err)
	}
}
