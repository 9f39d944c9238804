//go:build fakehca

package fakehca

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint"
	"railyard/rail/verbs"
)

// check returns the reports of the pairs that end at device 3, and of the others.
func (p *pair) check() (third, others []endpoint.PairReport) {
	report, err := p.CheckPaths(deadline(p.t))
	require.NoError(p.t, err)
	for _, r := range report.Pairs {
		if strings.HasPrefix(r.Remote.Address, "127.77.3.1:") {
			third = append(third, r)
		} else {
			others = append(others, r)
		}
	}
	require.Len(p.t, third, 2)
	require.Len(p.t, others, 2)
	return third, others
}

func TestCheckNamesWhatStopsRDMA(t *testing.T) {
	for setting, c := range map[string]struct {
		value     int64
		cause     string
		reachable bool
	}{
		"unplugged":     {1, "UDP port 4791", false},
		"longest_send":  {4095, "4096 bytes.*MTU", true},
		"reg_mr.errno":  {int64(syscall.ENOMEM), "on the peer: fake3/1.*RLIMIT_MEMLOCK", false},
		"firmware_hung": {1, "the peer did not finish", false},
	} {
		t.Run(setting, func(t *testing.T) {
			p := connect(t, steady, 2)
			device(3).set(t, setting, c.value)
			third, others := p.check()
			for i := range third {
				require.Equal(t, endpoint.RDMAPassed, others[i].RDMA, others[i].Error)
				require.Equal(t, endpoint.RDMAFailed, third[i].RDMA)
				require.Regexp(t, c.cause, third[i].Error)
				require.Equal(t, c.reachable, third[i].Reachable)
				require.False(t, third[i].FullSize)
			}
		})
	}
}

// A check resets some of its connections at once. An error of Accept would be logged, and would pause the listener.
func TestAcceptSkipsAClientThatHasGone(t *testing.T) {
	l, err := verbs.New(verbs.Config{}).Listen(t.Context(), device(0).rail())
	require.NoError(t, err)
	defer l.Close()
	gone, err := net.Dial("tcp", l.Addr())
	require.NoError(t, err)
	require.NoError(t, gone.(*net.TCPConn).SetLinger(0))
	require.NoError(t, gone.Close())
	next, err := net.Dial("tcp", l.Addr())
	require.NoError(t, err)
	defer next.Close()
	conn, err := l.Accept()
	require.NoError(t, err)
	conn.Close()
}
