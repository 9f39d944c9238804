//go:build linux && (amd64 || arm64) && !noverbs

package rdmacheck

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

func TestTheSecondProcessReportsItsErrorAndEnds(t *testing.T) {
	testenv.SkipIfEmulated(t, "a program cannot run itself")
	at := &target{rails: loopback}
	reply := at.handleQueue(requestOpenElsewhere, openRequest{At: netip.MustParseAddr("127.0.0.1").As16()})
	require.Equal(t, "no usable RDMA port has the address 127.0.0.1", reply.failure())
	process := at.owner.(*ownerProcess).command
	require.NoError(t, at.closeQueue())
	require.NotNil(t, process.ProcessState)
}
