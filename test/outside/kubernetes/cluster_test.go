//go:build kubernetes && linux

package kubernetes

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"railyard/test/internal/counters"
)

// await repeats a command until it has the wanted reply.
func (p *pod) await(t *testing.T, want, command string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		if got := p.ask(t, command, ""); got == want || time.Now().After(deadline) {
			require.Equal(t, want, got, "%s at %s", command, p.Name)
			return
		}
	}
}

// converge waits until the pods, in the order of their addresses, are each other's members. It returns a grain of each.
func converge(t *testing.T, pods ...*pod) (grains map[string]string) {
	t.Helper()
	var addresses []string
	for _, p := range pods {
		addresses = append(addresses, p.address())
	}
	for _, p := range pods {
		p.await(t, strings.Join(addresses, " "), "members")
	}
	grains = make(map[string]string)
	for i := range 40 {
		grain := fmt.Sprint("grain-", i)
		home := pods[0].ask(t, "locate", grain)
		require.Contains(t, addresses, home)
		require.Equal(t, home, pods[len(pods)-1].ask(t, "locate", grain))
		grains[home] = grain
	}
	require.Len(t, grains, len(pods))
	return grains
}

func TestTheManifestRunsACluster(t *testing.T) {
	s, store := startServer(t), t.TempDir()
	t.Setenv("TEST_STORE", store)
	s.apply(t, "../../../docs/deploy/kubernetes.yaml")
	var pods []*pod
	for i := range 4 {
		pods = append(pods, s.createPod(t, i))
		pods[i].run(t)
	}
	first, crashes, hangs, leaves := pods[0], pods[1], pods[2], pods[3]
	converge(t, pods...)

	t.Log("the Role grants no more than it says")
	account, err := s.clientWith(first.token(t))
	require.NoError(t, err)
	_, err = account.CoreV1().Pods(namespace).List(t.Context(), meta.ListOptions{})
	require.True(t, errors.IsForbidden(err), "%v", err)

	t.Log("a member leaves under nested calls, and is not reported as lost")
	first.ask(t, "load", "")
	time.Sleep(time.Second)
	require.Equal(t, "<nil>", leaves.ask(t, "leave", ""))
	grains := converge(t, first, crashes, hangs)
	require.Empty(t, first.ask(t, "lost", ""))
	require.Equal(t, "<nil>", first.ask(t, "unload", ""))
	overlaps, err := counters.TakeOverlaps(store)
	require.NoError(t, err)
	require.Zero(t, overlaps)

	t.Log("the pod of a frozen member is deleted")
	require.Equal(t, hangs.address(), first.ask(t, "watch", grains[hangs.address()]))
	require.Equal(t, hangs.address(), first.ask(t, "locate", grains[hangs.address()]))
	require.NoError(t, hangs.process.Signal(syscall.SIGSTOP))
	require.Equal(t, "false", first.ask(t, "terminated", ""))
	deleted := time.Now()
	require.NoError(t, s.CoreV1().Pods(namespace).Delete(t.Context(), hangs.Name, meta.DeleteOptions{}))
	first.await(t, "true", "terminated")
	t.Logf("its watcher was told after %s", time.Since(deleted).Round(time.Millisecond))
	require.Less(t, time.Since(deleted), 20*time.Second, "the watch has waited for OutageLimit")
	converge(t, first, crashes)

	t.Log("a container crashes, and is restarted in its pod")
	require.NoError(t, crashes.process.Kill())
	crashes.report(t, false)
	converge(t, first)
	crashes.run(t)
	converge(t, first, crashes)
}
