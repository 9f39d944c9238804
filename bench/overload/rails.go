package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
)

// servants is the number of actors that share the center's calls.
const servants = 16

// rails is the contender Railyard, at its default settings.
type rails struct {
	*player
	center                   *actors.Node
	railsDown, sessionsEnded atomic.Int64

	mu        sync.Mutex
	endpoints []*endpoint.Endpoint // also those that have ended
}

func (r *rails) start(port string, setup func(*actors.Node) error) (*actors.Node, error) {
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	return actors.Start(actors.NewSystem(quiet), actors.Config{
		Rails: []rail.Binding{rail.TCP(planes[0]+port, rail.InPlane("a")), rail.TCP(planes[1]+port, rail.InPlane("b"))},
		Setup: func(n *actors.Node) error {
			go r.follow(n, n.Events().Subscribe(context.Background()))
			return setup(n)
		},
	})
}

func (r *rails) follow(n *actors.Node, events <-chan rail.Event) {
	for event := range events {
		switch event.Kind {
		case rail.RailDown:
			r.railsDown.Add(1)
		case rail.EndpointDown:
			r.sessionsEnded.Add(1)
		case rail.EndpointUp:
			go r.track(n, event.Peer)
		default:
		}
	}
}

func (r *rails) track(n *actors.Node, peer string) {
	if e, err := n.Connect(context.Background(), peer); err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.endpoints = append(r.endpoints, e)
	}
}

func spawn(n *actors.Node, name string, handle func(actor.Context, []byte)) error {
	_, err := n.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok {
			handle(c, m)
		}
	}), name)
	return err
}

func (r *rails) serve() (err error) {
	r.center, err = r.start(":7400", func(n *actors.Node) error {
		region, err := n.Register(make([]byte, putSize), rma.RemoteWrite)
		err = errors.Join(err, spawn(n, "memory", func(c actor.Context, _ []byte) { c.Respond(n.Ref(region)) }))
		for i := range servants {
			err = errors.Join(err, spawn(n, fmt.Sprint("echo", i), r.echo))
		}
		return err
	})
	return err
}

func (r *rails) echo(c actor.Context, m []byte) {
	if c.Sender() == nil {
		r.answers.Add(1)
		return
	}
	r.compute()
	c.Respond(m)
}

func (r *rails) join() (string, operation, error) {
	n, err := r.start(":0", func(n *actors.Node) error { return spawn(n, "echo", r.echo) })
	if err != nil {
		return "", nil, err
	}
	_, err = n.Connect(context.Background(), centerAddress)
	switch r.Load {
	case "calls":
		return n.Address(), calling(n, actor.NewPID(centerAddress, fmt.Sprint("echo", rand.N(servants)))), err
	case "puts":
		return n.Address(), putting(n), err
	}
	return n.Address(), nil, err
}

func calling(n *actors.Node, to *actor.PID) operation {
	request := make([]byte, callSize)
	return func(ctx context.Context) error {
		_, err := n.Ask(ctx, to, request)
		return err
	}
}

// putting asks for the reference at first, and again after each failure.
func putting(n *actors.Node) operation {
	var ref rma.Ref
	page := make([]byte, putSize)
	return func(ctx context.Context) (err error) {
		if ref.Len() == 0 {
			ref, err = actors.Ask[rma.Ref](ctx, n, actor.NewPID(centerAddress, "memory"), []byte{})
		}
		if err == nil {
			err = n.Put(ctx, ref, 0, page)
		}
		if err != nil {
			ref = rma.Ref{}
		}
		return err
	}
}

func (r *rails) toward(address string) operation {
	to := actor.NewPID(address, "echo")
	switch r.Load {
	case "fanout":
		return calling(r.center, to)
	case "publish":
		message := make([]byte, callSize)
		return func(ctx context.Context) error { return r.center.Send(ctx, to, message) }
	}
	return nil
}

func (r *rails) count(c *counts) {
	c.RailsDown, c.SessionsEnded = float64(r.railsDown.Load()), float64(r.sessionsEnded.Load())
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.endpoints {
		countSupervision(e, c)
	}
}
