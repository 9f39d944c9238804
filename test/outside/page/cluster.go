package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

const (
	// grainKind must stay text on the page.
	grainKind = "cart<img src=x>"
	// grains is enough for each member to get some.
	grains = 60
	// memberTimeout keeps a killed member silent for long enough that a browser on a busy machine draws it.
	memberTimeout = 10 * time.Second
)

// serveCluster serves the page of one of a cluster's two members. At the first line of input a third one joins, in a second process, and
// its address is printed. At the second line it is killed.
func serveCluster(options) error {
	node, c, err := startMember("", "127.0.0.1:0")
	if err != nil {
		return err
	}
	if _, _, err := startMember(node.Address(), ""); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	for i := range grains {
		if _, err := grain.Ask[[]byte](ctx, node, c, fmt.Sprint(i), grainKind, []byte{1}); err != nil {
			return err
		}
	}
	fmt.Println(node.AdminURL())
	lines := bufio.NewScanner(os.Stdin)
	if !lines.Scan() {
		return errors.New("the input has ended before the third member was asked for")
	}
	third, err := nodeproc.Start(ctx, peersConfig{Target: node.Address(), Member: true}, nodeproc.Options{})
	if err != nil {
		return err
	}
	fmt.Println(third.Address)
	lines.Scan()
	third.Kill()
	reportCPUTime(os.Stdin, os.Stdout)
	return nil
}

// startMember starts a member that joins the one at seed. Without a seed it waits for the others.
func startMember(seed, admin string) (node *actors.Node, c *cluster.Cluster, err error) {
	system := actor.NewActorSystem(nodeproc.Quiet())
	kind := cluster.NewKind(grainKind, actor.PropsFromFunc(func(c actor.Context) {
		if request, ok := c.Message().([]byte); ok {
			c.Respond(request)
		}
	}))
	setup := func(n *actors.Node) error {
		seeds := discovery.Static(cmp.Or(seed, n.Address()))
		provider, err := membership.New(n, membership.Config{Seeds: seeds, Quorum: 2, Timeout: memberTimeout})
		if err != nil {
			return err
		}
		c = cluster.New(system, cluster.Configure("shop", provider, grain.Lookup(n), actors.ClusterRemote(n), cluster.WithKinds(kind)))
		c.StartMember()
		return nil
	}
	rails := []rail.Binding{rail.TCP("127.0.0.1:0")}
	node, err = actors.Start(system, actors.Config{Rails: rails, Secret: secret, Admin: admin, Setup: setup})
	return node, c, err
}
