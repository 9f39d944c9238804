package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/admin"
	"railyard/discovery"
	"railyard/rail"
	"railyard/snapshot"
	"railyard/test/internal/nodeproc"
)

const (
	// callEvery is the pause between a node's calls.
	callEvery = 20 * time.Millisecond
	// slowSnapshot is long enough that the admin server announces its longest interval.
	slowSnapshot = 60 * time.Millisecond
)

// serveNode runs one node with default settings, for a test to kill, freeze and restart. It shuts down when its input ends.
func serveNode(o options) error {
	echo := actor.PropsFromFunc(func(c actor.Context) {
		if request, ok := c.Message().([]byte); ok {
			c.Respond(request)
		}
	})
	var c *cluster.Cluster
	config := actors.Config{Name: o.name, Secret: secret, AdminToken: o.token, Setup: func(n *actors.Node) (err error) {
		if _, err = n.ActorSystem().Root.SpawnNamed(echo, "echo"); err != nil || o.seed == "" {
			return err
		}
		var kinds []cluster.ConfigOption
		if !o.client {
			kinds = append(kinds, cluster.WithKinds(cluster.NewKind("cart", echo)))
		}
		c, err = membership.Join(n, "shop", membership.Config{Seeds: discovery.Static(o.seed), Quorum: 2}, kinds...)
		return err
	}}
	for address := range strings.SplitSeq(o.node, ",") {
		config.Rails = append(config.Rails, rail.TCP(address))
	}
	if !o.slow {
		config.Admin = o.admin
	}
	node, err := actors.Start(actor.NewActorSystem(nodeproc.Quiet()), config)
	if err != nil {
		return err
	}
	url := node.AdminURL()
	if o.slow {
		page, err := startSlowPage(node, o.admin)
		if err != nil {
			return err
		}
		defer page.Close()
		url = page.URL()
	}
	fmt.Println(url)
	if o.calls != "" {
		go keepCalling(func(ctx context.Context, _ int) { callOnce(ctx, node, o) })
	}
	if o.client {
		go keepCalling(func(ctx context.Context, i int) {
			_, _ = grain.Ask[[]byte](ctx, node, c, fmt.Sprint(i%grains), "cart", []byte{1})
		})
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_ = node.Shutdown(ctx) // its peers may have been killed
	return nil
}

// startSlowPage serves the page of a node whose snapshots are slow.
func startSlowPage(node *actors.Node, address string) (*admin.Server, error) {
	return admin.Start(admin.Config{Address: address, Events: node.Events(), Drainer: node, Look: func() snapshot.Node {
		time.Sleep(slowSnapshot)
		return node.Snapshot()
	}})
}

// callOnce calls the peer's echo, and the missing actor if that is wanted.
func callOnce(ctx context.Context, node *actors.Node, o options) {
	_, _ = node.Ask(ctx, actor.NewPID(o.calls, "echo"), make([]byte, 1000))
	switch missing := actor.NewPID(o.calls, "missing<img src=x>"); o.missing {
	case "ask":
		_, _ = node.Ask(ctx, missing, []byte{1})
	case "future":
		_ = node.ActorSystem().Root.RequestFuture(missing, []byte{1}, time.Second).Wait()
	}
}

// keepCalling makes calls at a steady rate. The page shows their results.
func keepCalling(call func(ctx context.Context, number int)) {
	for i, tick := 0, time.Tick(callEvery); ; i++ {
		<-tick
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			call(ctx, i)
		}()
	}
}
