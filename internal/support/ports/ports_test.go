package ports

import (
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFreePortsAreFreeAndDiffer(t *testing.T) {
	found, err := Free(20)
	require.NoError(t, err)
	require.Len(t, found, 20)
	for _, at := range found {
		l, err := net.Listen("tcp", at.String()) // of two that are alike the second would fail
		require.NoError(t, err)
		defer l.Close()
		if begin := systems(); begin >= first+fewest {
			assert.Less(t, int(at.Port()), begin, "the system gives it to nobody by itself")
		}
	}
}
