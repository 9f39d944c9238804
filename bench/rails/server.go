package main

import (
	"context"
	"errors"
	"net"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
	"railyard/endpoint"
)

// This file has the loads of a server with many clients or mixed traffic.

// serveRequests answers the load Request, and takes the bulk beside it.
func (h host) serveRequests(s cell.Setup) (reach cell.Reach, err error) {
	reach.Address = h.node.Address()
	if s.Spec.Beside > 0 {
		if reach.Key, err = h.serveBulk(s); err != nil {
			return reach, err
		}
	}
	if !s.Spec.OwnTCP {
		return reach, app.Spawn(s, h.system)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(s.NIC(0), "0"))
	if err != nil {
		return reach, err
	}
	go app.Echo(s, l)
	reach.Plain = l.Addr().String()
	return reach, nil
}

// client is one node of the driver's process, with its endpoint to the server.
type client struct {
	host
	peer *endpoint.Endpoint
}

// clients starts the load's further nodes, and returns a function that hands all of them out in turn.
func (d *driver) clients() (next func() client, err error) {
	s, all := d.setup, []client{{d.host, d.peer}}
	for len(all) < s.Spec.Clients {
		var c client
		if c.host, err = start(s, app.NewSystem(), s.Spec.Rails); err != nil {
			return nil, err
		}
		if c.peer, err = c.connect(s.Peer.Address, s.Spec.Rails); err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	turn := 0
	return func() client {
		turn++
		return all[turn%len(all)]
	}, nil
}

func (d *driver) requests(next func() client) (func() error, error) {
	s := d.setup
	run, err := app.Requests(s, func() (app.Step, error) {
		if s.Spec.OwnTCP {
			return app.TCPRequest(s, s.Peer.Plain)
		}
		return app.ActorRequest(s, next().system), nil
	})
	if err != nil || s.Spec.Beside == 0 {
		return run, err
	}
	return func() error {
		go func() { s.Tally.Fail(d.bulk()) }()
		return run()
	}, nil
}

// calls drives the load Call. It looks Ask up at run time, because --baseline builds this program against releases that lack it.
func (d *driver) calls() (func() error, error) {
	node, ok := any(d.host.node).(interface {
		Ask(context.Context, *actor.PID, any) (any, error)
	})
	if !ok {
		return nil, errors.Join(cell.ErrNoLoad, errors.New("this release has no Node.Ask"))
	}
	return app.ActorCalls(d.setup, node.Ask)
}

func (h host) serveCalls(s cell.Setup) error {
	return app.Spawn(s, h.system, actor.WithMailbox(actors.Mailbox()))
}
