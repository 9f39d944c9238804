package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/node"
)

func TestStatusShowsPendingZeroing(t *testing.T) {
	relay := func(answer string) (text, encoded string) {
		var s node.Status
		require.NoError(t, json.Unmarshal([]byte(answer), &s))
		var out strings.Builder
		show(&out, &s, nil)
		b, err := json.Marshal(s)
		require.NoError(t, err)
		return out.String(), string(b)
	}
	text, encoded := relay(`{"Unzeroed":3145728}`)
	require.Contains(t, text, "zeroing: 3M of trimmed blocks left")
	require.Contains(t, encoded, `"Unzeroed":3145728`)

	text, encoded = relay(`{"Unzeroed":0}`)
	require.NotContains(t, text, "zeroing")
	require.Contains(t, encoded, `"Unzeroed":0`)
}
