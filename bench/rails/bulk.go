package main

import (
	"context"
	"net"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

// This file has the bulk traffic that goes on beside requests.

const bulkSink = "bulk"

// serveBulk prepares the server, and returns the key for puts.
func (h host) serveBulk(s cell.Setup) (key []byte, err error) {
	counter := s.Tally.Beside()
	switch s.Spec.Bulk {
	case cell.Copy:
		l, err := h.node.Listen(bulkSink)
		if err != nil {
			return nil, err
		}
		go app.Serve(s, l, func(conn net.Conn) error {
			for data := make([]byte, s.Spec.Beside); ; {
				n, err := conn.Read(data)
				if counter.Add(int64(n)); err != nil {
					return err
				}
			}
		})
		return nil, nil
	case cell.Messages:
		_, err = h.system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
			if m, ok := ctx.Message().(*wrapperspb.BytesValue); ok {
				counter.Add(int64(len(m.Value)))
			}
		}), bulkSink)
		return nil, err
	default:
		return h.lend(s.Spec)
	}
}

// bulk sends until that fails.
func (d *driver) bulk() (err error) {
	s, ctx := d.setup, context.Background()
	data := make([]byte, s.Spec.Beside)
	switch s.Spec.Bulk {
	case cell.Copy:
		var conn net.Conn
		for conn, err = d.host.node.Dial(ctx, s.Peer.Address, bulkSink); err == nil; {
			_, err = conn.Write(data)
		}
	case cell.Messages:
		for to, m := actor.NewPID(s.Peer.Address, bulkSink), wrapperspb.Bytes(data); err == nil; {
			err = d.host.node.Send(ctx, to, m)
		}
	default:
		start := d.put
		if s.Spec.Bulk == cell.Get {
			start = d.get
		}
		if err = d.borrow(); err == nil {
			err = d.window(s.Spec.Beside, besideWindow, work{start: start, counter: s.Tally.Beside()})
		}
	}
	return err
}
