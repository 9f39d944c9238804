package compat

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// outcomes counts calls. A rejected one has crossed the announcement of a shutdown, and a failed one did not run for another reason.
type outcomes struct{ answered, unknown, rejected, failed int }

func TestRollingRestartLeavesNoOutcomeUnknown(t *testing.T) {
	got := rollingRestart(t, current)
	require.Zero(t, got.unknown)
	require.Zero(t, got.failed)
}

func TestRollingRestartBesideAnOldNode(t *testing.T) {
	t.Parallel()
	require.Zero(t, rollingRestart(t, last).unknown)
}

var hosts atomic.Uint32

// ownAddress returns any port of a new loopback address. On a shared one, another socket could take the port while its node restarts.
func ownAddress() string { return fmt.Sprintf("127.0.79.%d:0", 1+hosts.Add(1)%254) }

// rollingRestart restarts three processes in turn while they call each other. The first is of that version.
func rollingRestart(t *testing.T, first *tree) (sum outcomes) {
	source := filepath.Join(current.dir, "test/compat/testdata/service/service.go")
	binaries := []string{first.build(t, source), current.build(t, source), current.build(t, source)}
	nodes, addresses := make([]*process, 3), []string{ownAddress(), ownAddress(), ownAddress()}
	listen := func(i int) {
		nodes[i] = start(t, "", binaries[i], addresses[i])
		addresses[i] = nodes[i].ask("address")
	}
	beginCalls := func(i int) { nodes[i].ask(addresses[(i+1)%3] + " " + addresses[(i+2)%3]) }
	endCalls := func(i int) {
		var o outcomes
		_, err := fmt.Sscan(nodes[i].ask("stop"), &o.answered, &o.unknown, &o.rejected, &o.failed)
		require.NoError(t, err)
		require.Positive(t, o.answered)
		sum = outcomes{sum.answered + o.answered, sum.unknown + o.unknown, sum.rejected + o.rejected, sum.failed + o.failed}
	}
	for _, step := range []func(int){listen, beginCalls} {
		for i := range nodes {
			step(i)
		}
	}
	for i := range nodes {
		time.Sleep(500 * time.Millisecond) // lets the calls spread out
		endCalls(i)
		require.NoError(t, nodes[i].os.Signal(syscall.SIGTERM))
		require.NoError(t, nodes[i].wait())
		listen(i)
		beginCalls(i)
	}
	for i := range nodes {
		endCalls(i)
	}
	t.Logf("%+v", sum)
	return sum
}
