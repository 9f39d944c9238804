//go:build kubernetes && linux

package kubernetes

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"railyard/actors"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/test/internal/counters"
)

const stopTime = 25 * time.Second

// joinBySeeds is the start-up code of docs/deploy/kubernetes-join.yaml. A hosts file of the test stands in for the cluster's DNS.
func joinBySeeds() *member {
	check(syscall.Mount(filepath.Join(os.Getenv("TEST_DNS"), "hosts"), "/etc/hosts", "", syscall.MS_BIND, ""))
	app := &counters.App{Store: os.Getenv("TEST_STORE")}
	node, err := actors.Start(actors.NewSystem(), actors.Config{
		Rails:      []rail.Binding{rail.TCP(net.JoinHostPort(os.Getenv("POD_IP"), "7400"))},
		Secret:     []byte(os.Getenv("RAILYARD_SECRET")),
		Admin:      net.JoinHostPort(os.Getenv("POD_IP"), "7480"),
		AdminToken: os.Getenv("RAILYARD_TOKEN"),
		Setup: func(node *actors.Node) (err error) {
			app.Node = node
			seeds := discovery.DNS{Name: os.Getenv("SEEDS"), Port: 7400}
			app.Cluster, err = membership.Join(node, name, membership.Config{Seeds: seeds, Quorum: 2}, cluster.WithKinds(app.Kind()))
			return err
		},
	})
	check(err)
	terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	context.AfterFunc(terminated, func() {
		stop()
		ctx, cancel := context.WithTimeout(context.Background(), stopTime)
		defer cancel()
		fmt.Println(node.Shutdown(ctx))
		os.Exit(0)
	})
	return &member{Cluster: app.Cluster, node: node, app: app}
}

// probe runs the pod's readiness probe as the kubelet does, and returns the status, or 0 if there is no answer.
func (p *pod) probe() int {
	container := p.Spec.Containers[0]
	get := container.ReadinessProbe.HTTPGet
	port := slices.IndexFunc(container.Ports, func(port core.ContainerPort) bool { return port.Name == get.Port.StrVal })
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(fmt.Sprint("http://", p.ip, ":", container.Ports[port].ContainerPort, get.Path))
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (p *pod) awaitProbe(t *testing.T, want int) {
	t.Helper()
	require.Eventually(t, func() bool { return p.probe() == want }, patience, 50*time.Millisecond, "%s answers %d", p.Name, want)
}

// terminate stops the container within its grace period, and deletes the pod.
func (p *pod) terminate(t *testing.T) {
	grace := time.Duration(*p.Spec.TerminationGracePeriodSeconds) * time.Second
	require.Greater(t, grace, stopTime)
	kill := time.AfterFunc(grace, func() { _ = p.process.Kill() }) // it may have exited
	defer kill.Stop()
	require.NoError(t, p.process.Signal(syscall.SIGTERM))
	require.True(t, p.out.Scan(), "%s was killed", p.Name)
	require.Equal(t, "<nil>", p.out.Text())
	require.NoError(t, p.server.CoreV1().Pods(namespace).Delete(t.Context(), p.Name, meta.DeleteOptions{}))
}

func TestTheJoinManifestRollsWithoutAFailedCall(t *testing.T) {
	s, store, dns := startServer(t), t.TempDir(), t.TempDir()
	t.Setenv("TEST_STORE", store)
	t.Setenv("TEST_DNS", dns)
	s.apply(t, "../../../docs/deploy/kubernetes-join.yaml")
	set, err := s.AppsV1().StatefulSets(namespace).Get(t.Context(), name, meta.GetOptions{})
	require.NoError(t, err)
	service, err := s.CoreV1().Services(namespace).Get(t.Context(), set.Spec.ServiceName, meta.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, core.ClusterIPNone, service.Spec.ClusterIP)
	require.True(t, labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(set.Spec.Template.Labels)))
	require.Contains(t, set.Spec.Template.Spec.Containers[0].Env, core.EnvVar{Name: "SEEDS", Value: service.Name})

	hosts, err := os.Create(filepath.Join(dns, "hosts"))
	require.NoError(t, err)
	defer hosts.Close()
	pods, created := make([]*pod, *set.Spec.Replicas), 0
	create := func(i int) { // each pod gets a new address, which replaces its predecessor's line
		template := set.Spec.Template
		template.Name = fmt.Sprint(name, "-", i)
		pods[i] = s.createPodFrom(t, template, created)
		created++
		line := fmt.Appendf(nil, "%-15s %s\n", pods[i].ip, service.Name)
		_, err := hosts.WriteAt(line, int64(i*len(line)))
		require.NoError(t, err)
		pods[i].run(t)
	}

	t.Log("a lone member is not ready, so neither DNS nor the next pod may wait for it")
	create(0)
	require.Equal(t, "", pods[0].ask(t, "lost", ""), "Setup has returned")
	pods[0].awaitProbe(t, http.StatusServiceUnavailable)
	require.True(t, service.Spec.PublishNotReadyAddresses)
	require.Equal(t, apps.ParallelPodManagement, set.Spec.PodManagementPolicy)
	create(1)
	create(2)
	for _, p := range pods {
		p.awaitProbe(t, http.StatusOK)
	}

	t.Log("a rolling update waits only for the probe")
	for i := range slices.Backward(pods) {
		caller := pods[(i+1)%len(pods)]
		caller.ask(t, "load", "")
		time.Sleep(time.Second)
		pods[i].terminate(t)
		create(i)
		pods[i].awaitProbe(t, http.StatusOK)
		require.Equal(t, "<nil>", caller.ask(t, "unload", ""))
		require.Empty(t, caller.ask(t, "lost", ""))
	}
	overlaps, err := counters.TakeOverlaps(store)
	require.NoError(t, err)
	require.Zero(t, overlaps)
}
