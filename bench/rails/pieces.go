package main

import (
	"context"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
	"railyard/rma"
)

// This file is left out when the program is built against a baseline that has no Node.PutV.
func init() {
	drivePieces = func(d *driver) (func() error, error) {
		ref, call := d.peer.Ref(d.key), d.host.node.PutV
		if d.setup.Spec.Load == cell.Get {
			call = d.host.node.GetV
		}
		return app.Vectors(d.setup, func(list []app.Piece) (app.Step, error) {
			pieces := make([]rma.Piece, len(list))
			for i, p := range list {
				pieces[i] = rma.Piece(p)
			}
			return func() error { return call(context.Background(), ref, pieces) }, nil
		})
	}
}
