package main

import (
	"context"
	"net"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
	"railyard/rma"
)

const service = "copy"

// drivePieces drives vectored puts or gets. pieces.go replaces it.
var drivePieces = func(*driver) (func() error, error) { return nil, cell.ErrNoLoad }

func (h host) serveCallers(s cell.Setup) (cell.Reach, error) {
	reach := cell.Reach{Address: h.node.Address()}
	switch s.Spec.Load {
	case cell.Put, cell.Get:
		region, err := h.node.Register(cell.Touched(s.Spec.Region()), rma.RemoteWrite|rma.RemoteRead)
		if err == nil {
			reach.Key, err = region.Key().MarshalBinary()
		}
		return reach, err
	case cell.Copy:
		l, err := h.node.Listen(service)
		if err == nil {
			go app.Drain(s, l)
		}
		return reach, err
	case cell.Request:
		return h.serveRequests(s)
	case cell.Call:
		return reach, h.serveCalls(s)
	default:
		return reach, app.Spawn(s, h.system)
	}
}

func (d *driver) callers() (func() error, error) {
	s, ctx := d.setup, context.Background()
	next, err := d.clients()
	if err != nil {
		return nil, err
	}
	switch s.Spec.Load {
	case cell.Put, cell.Get:
		if err := d.key.UnmarshalBinary(s.Peer.Key); err != nil {
			return nil, err
		}
		if s.Spec.Pieces > 0 {
			return drivePieces(d)
		}
		if err := d.rebuild(); err != nil {
			return nil, err
		}
		return app.Accesses(s, func() app.Access {
			peer := next().peer
			call := peer.Put
			if s.Spec.Load == cell.Get {
				call = peer.Get
			}
			return func(offset uint64, data []byte) error { return call(ctx, d.key, offset, data) }
		})
	case cell.Copy:
		return app.Copy(s, func() (net.Conn, error) { return d.host.node.Dial(ctx, s.Peer.Address, service) })
	case cell.Request:
		return d.requests(next)
	case cell.Call:
		return d.calls()
	default:
		return app.Send(s, d.host.system)
	}
}
