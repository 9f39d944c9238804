package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMutantsMatchTheSource(t *testing.T) {
	for _, m := range mutants {
		_, err := m.source("../..")
		require.NoError(t, err, m.name)
	}
}
