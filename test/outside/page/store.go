package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// markup must stay text on the page.
const markup = "<img src=x>"

type (
	order struct{}
	place struct {
		durable.For[order, durable.None]
	}
	ship struct {
		durable.For[order, durable.None]
	}
)

// serveStore serves the page of a member with a message and a reminder that keep failing. At the first line of input its store fails.
func serveStore(options) error {
	orders := durable.Define[order]("order")
	orders.Handle(func(t *durable.Turn[order], _ place) (durable.None, error) {
		t.Send(orders, "bob"+markup, ship{})
		t.Remind("late"+markup, time.Now().Add(time.Second), ship{})
		return durable.None{}, nil
	})
	orders.Handle(func(*durable.Turn[order], ship) (durable.None, error) {
		return durable.None{}, errors.New("no stock " + markup)
	})
	var down atomic.Bool
	store := durable.Memory()
	store.Fault = func(string) error {
		if down.Load() {
			return errors.New("no disk " + markup)
		}
		return nil
	}
	setup := func(n *actors.Node) error {
		cfg := membership.Config{Seeds: discovery.Static(n.Address()), Quorum: 1}
		_, err := durable.Host{Store: store, Kinds: durable.Kinds{orders}}.Join(n, "shop", cfg)
		return err
	}
	node, err := actors.Start(actor.NewActorSystem(nodeproc.Quiet()),
		actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: secret, Admin: "127.0.0.1:0", Setup: setup})
	if err != nil {
		return err
	}
	if _, err := orders.Ask(context.Background(), node, "alice"+markup, place{}); err != nil {
		return err
	}
	fmt.Println(node.AdminURL())
	down.Store(bufio.NewScanner(os.Stdin).Scan())
	reportCPUTime(os.Stdin, os.Stdout)
	return nil
}
