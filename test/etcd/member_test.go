package etcd

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/etcd"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
)

const kind = "counter"

// TestMain also serves as a member process, which lives until its input ends.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || os.Args[1] != "member" {
		os.Exit(m.Run())
	}
	join(os.Args[2], os.Args[3:], cluster.NewKind(kind, actor.PropsFromProducer(func() actor.Actor { return new(counter) })))
	fmt.Println("joined")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// join starts a member. Each rail is ADDRESS=ADVERTISED.
func join(etcdAddress string, rails []string, kinds ...*cluster.Kind) (*cluster.Cluster, *actors.Node) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	cfg := actors.Config{Secret: []byte("etcd test"), OutageLimit: 5 * time.Second}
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
	c := cluster.New(system, cluster.Configure("orchard", provider, disthash.New(), actors.ClusterRemote(node), cluster.WithKinds(kinds...)))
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
