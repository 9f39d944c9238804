package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/mutation"
)

func TestMutantsMatchTheSource(t *testing.T) {
	require.NoError(t, mutation.Check("../../..", woven()))
}
