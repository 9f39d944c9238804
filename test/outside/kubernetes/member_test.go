//go:build kubernetes && linux

package kubernetes

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/k8s"
	"google.golang.org/protobuf/types/known/wrapperspb"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/rail"
	"railyard/test/internal/counters"
)

const kind = "locator"

// TestMain also serves as a pod's container, which answers commands until its input ends.
func TestMain(m *testing.M) {
	if len(os.Args) != 2 || os.Args[1] != "member" {
		os.Exit(m.Run())
	}
	enterPod()
	start := join
	if os.Getenv("SEEDS") != "" {
		start = joinBySeeds
	}
	member := start()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		fmt.Println(member.do(command, argument))
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// enterPod sets the host name, and puts the service account where client-go looks for it. Only this process sees either.
func enterPod() {
	const account = "/var/run/secrets/kubernetes.io/serviceaccount/"
	check(syscall.Sethostname([]byte(os.Getenv("TEST_HOSTNAME"))))
	check(syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""))
	check(syscall.Mount("tmpfs", "/var/run", "tmpfs", 0, ""))
	check(os.MkdirAll(account, 0o700))
	for file, text := range map[string]string{"token": os.Getenv("TEST_TOKEN"), "ca.crt": os.Getenv("TEST_CA"), "namespace": namespace} {
		check(os.WriteFile(account+file, []byte(text), 0o600))
	}
}

type member struct {
	*cluster.Cluster
	node       *actors.Node
	terminated atomic.Bool
	app        *counters.App
	unload     func() error
}

// join is the start-up code of docs/deploy/kubernetes.yaml.
func join() *member {
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}))
	node, err := actors.Start(system, actors.Config{
		Rails:  []rail.Binding{rail.TCP(os.Getenv("POD_IP") + ":7400")},
		Secret: []byte(os.Getenv("RAILYARD_SECRET")),
	})
	check(err)

	config, err := rest.InClusterConfig()
	check(err)
	pod, err := os.Hostname()
	check(err)
	reset := fmt.Appendf(nil, `{"metadata": {"labels": {%q: null, %q: null}}}`, k8s.LabelCluster, k8s.LabelMemberID)
	pods := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(os.Getenv("POD_NAMESPACE"))
	_, err = pods.Patch(context.Background(), pod, types.MergePatchType, reset, meta.PatchOptions{})
	check(err)

	provider, err := k8s.New()
	check(err)
	locator := cluster.NewKind(kind, actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*wrapperspb.BoolValue); ok {
			ctx.Respond(wrapperspb.String(ctx.Self().Address))
		}
	}))
	app := &counters.App{Store: os.Getenv("TEST_STORE"), Node: node}
	app.Cluster = cluster.New(system,
		cluster.Configure(name, provider, grain.Lookup(node), actors.ClusterRemote(node), cluster.WithKinds(locator, app.Kind())))
	app.Cluster.StartMember()
	return &member{Cluster: app.Cluster, node: node, app: app}
}

func (m *member) do(command, identity string) string {
	switch command {
	case "members":
		var addresses []string
		for _, other := range m.MemberList.Members().Members() {
			addresses = append(addresses, other.Address())
		}
		m.MemberList.GetActivatorMember(kind, "") // unlike Members, it waits until a change has cleared the cached PIDs
		slices.Sort(addresses)
		return strings.Join(addresses, " ")
	case "locate":
		reply, err := m.Request(identity, kind, wrapperspb.Bool(true))
		if err != nil {
			return err.Error()
		}
		return reply.(*wrapperspb.StringValue).GetValue()
	case "watch":
		return m.watch(identity)
	case "terminated":
		return fmt.Sprint(m.terminated.Load())
	case "lost":
		return strings.Join(m.node.Snapshot().LostPeers, " ")
	case "load":
		m.unload = m.app.StartLoad()
		return "ok"
	case "unload":
		return fmt.Sprint(m.unload())
	case "leave":
		m.Shutdown(true)
		return fmt.Sprint(m.node.Shutdown(context.Background()))
	default:
		return "unknown command"
	}
}

// watch returns the address of a grain once an actor watches it.
func (m *member) watch(identity string) string {
	pid := m.Get(identity, kind)
	watching := make(chan struct{})
	m.ActorSystem.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			ctx.Watch(pid)
			close(watching)
		case *actor.Terminated:
			m.terminated.Store(true)
		}
	}))
	<-watching
	return pid.Address
}
