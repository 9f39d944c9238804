package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// A node of the first release sends these characters unescaped.
func TestTopJSONEscapesControls(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "{\"address\":\"a:1\",\"incarnation\":\"1\",\"name\":\"a\u009b2J\u202eb\"}")
	}))
	defer node.Close()
	code, out, errOut := tool(t.Context(), "top", "--once", "--json", node.Listener.Addr().String())
	require.Zero(t, code, errOut)
	require.Contains(t, out, `"a\u009b2J\u202eb"`)
}
