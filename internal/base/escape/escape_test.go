package escape

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJSONKeepsTheValueAndLosesTheControls(t *testing.T) {
	in := "{\"n\u009b\":\r\n\"Zürich 東京\u202e\u2066\u061c\x7f\u0085\\\\\u200f\x9b\"}"
	out := string(JSON([]byte(in)))
	require.Equal(t, `{"n\u009b": `+"\n"+`"Zürich 東京\u202e\u2066\u061c\u007f\u0085\\\u200f`+"\ufffd\"}", out)
	require.JSONEq(t, in, out)
}
