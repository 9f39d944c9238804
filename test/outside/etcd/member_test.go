package etcd

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/etcd"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	grains "railyard/actors/grain"
	"railyard/rail"
	"railyard/test/internal/counters"
)

const kind = "counter"

// TestMain also serves as a member process, which calls the grain on each line of its input, and leaves at the end of that. The lines
// "load" and "unload" start and end calls to the grains of package counters.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || os.Args[1] != "member" {
		os.Exit(m.Run())
	}
	app := &counters.App{Store: os.Getenv("TEST_STORE")}
	c, node := join(os.Args[2], os.Args[3:], app,
		app.Kind(), cluster.NewKind(kind, actor.PropsFromProducer(func() actor.Actor { return new(counter) })))
	fmt.Println("joined")
	var unload func() error
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch lines.Text() {
		case "load":
			unload = app.StartLoad()
			continue
		case "unload":
			fmt.Println(unload())
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		reply, err := grains.Ask[*wrapperspb.StringValue](ctx, node, c, lines.Text(), kind, new(emptypb.Empty))
		cancel()
		fmt.Println(reply.GetValue(), err)
	}
	c.Shutdown(true)
	if err := node.Shutdown(context.Background()); err != nil {
		log.Panic(err)
	}
}

// join starts a member. Each rail is ADDRESS=ADVERTISED.
func join(etcdAddress string, rails []string, app *counters.App, kinds ...*cluster.Kind) (*cluster.Cluster, *actors.Node) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	cfg := actors.Config{Secret: []byte("the secret of the etcd test"), OutageLimit: 5 * time.Second}
	for _, r := range rails {
		address, advertised, _ := strings.Cut(r, "=")
		cfg.Rails = append(cfg.Rails, rail.TCP(address, rail.Advertised(advertised)))
	}
	node, err := actors.Start(system, cfg)
	if err != nil {
		log.Panic(err)
	}
	provider, err := etcd.NewWithConfig("/orchard", clientv3.Config{Endpoints: []string{etcdAddress}, DialTimeout: 5 * time.Second})
	if err != nil {
		log.Panic(err)
	}
	c := cluster.New(system, cluster.Configure("orchard", provider, newLookup(node), actors.ClusterRemote(node), cluster.WithKinds(kinds...)))
	app.Node = node
	app.Cluster = c
	c.StartMember()
	return c, node
}

// counter is a grain that replies with its member's address and the number of its calls.
type counter struct{ calls int }

func (c *counter) Receive(ctx actor.Context) {
	if _, ok := ctx.Message().(*emptypb.Empty); ok {
		c.calls++
		ctx.Respond(wrapperspb.String(fmt.Sprint(ctx.Self().Address, " ", c.calls)))
	}
}
