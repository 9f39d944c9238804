package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/internal/child"
	"railyard/rail"
)

// gathering is how long all peers may take to connect.
const gathering = 5 * time.Minute

// secret keeps others on this host out.
var secret = []byte("the crowd and whom it looks at")

// serveReal shows a node whose peers are in another process, so that what this one uses is the node's alone.
func serveReal(o options) (err error) {
	node, err := start(o.rails, func(c *actors.Config) { c.Name, c.Admin, c.AdminToken = nodeName, "127.0.0.1:0", o.token })
	if err != nil {
		return err
	}
	// Nobody says goodbye: the system ends both processes faster than 200 peers would.
	args := []string{"--crowd", node.Address(), "--peers", fmt.Sprint(o.peers), "--rails", fmt.Sprint(o.rails)}
	crowd, err := child.Start(args, os.Stderr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, crowd.End()) }()
	if err := gathered(node, o, crowd.Ended()); err != nil {
		return err
	}
	fmt.Println(node.AdminURL())
	answer(os.Stdin, os.Stdout)
	return nil
}

// gathered waits until all rails work.
func gathered(node *actors.Node, o options, gone <-chan struct{}) error {
	over := time.After(gathering)
	look := time.NewTicker(100 * time.Millisecond)
	defer look.Stop()
	for {
		working := 0
		for _, e := range node.Snapshot().Endpoints {
			for i := range e.Rails {
				if e.Rails[i].Working() {
					working++
				}
			}
		}
		if working == o.peers*o.rails {
			return nil
		}
		select {
		case <-look.C:
		case <-gone:
			return errors.New("the process of the peers has ended before they were connected")
		case <-over:
			return fmt.Errorf("after %v %d of %d rails work", gathering, working, o.peers*o.rails)
		}
	}
}

// beCrowd runs the peers until its input ends.
func beCrowd(o options) error {
	child.Ignore()
	ctx, cancel := context.WithTimeout(context.Background(), gathering)
	defer cancel()
	for i := range o.peers {
		node, err := start(o.rails, func(c *actors.Config) { c.Name = fmt.Sprintf("peer-%03d", i) })
		if err != nil {
			return fmt.Errorf("peer %d: %w", i, err)
		}
		if _, err := node.Connect(ctx, o.crowd); err != nil {
			return fmt.Errorf("peer %d does not reach the node: %w", i, err)
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	return nil
}

// start makes a node with so many rails on loopback.
func start(rails int, set func(*actors.Config)) (*actors.Node, error) {
	config := actors.Config{Secret: secret, OutageLimit: gathering}
	for range rails {
		config.Rails = append(config.Rails, rail.TCP("127.0.0.1:0"))
	}
	set(&config)
	return actors.Start(actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.DiscardHandler)
	})), config)
}
