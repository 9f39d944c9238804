package main

import (
	"context"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
	"railyard/rma"
)

// rebuildDepth is how many transfers each rebuilding node keeps open.
const rebuildDepth = 4

// rebuild starts the nodes of Spec.Rebuilders, and their background transfers.
func (d *driver) rebuild() error {
	s := d.setup
	for range s.Spec.Rebuilders {
		h, err := start(s, app.NewSystem(), s.Spec.Rails)
		if err != nil {
			return err
		}
		peer, err := h.connect(s.Peer.Address, s.Spec.Rails)
		if err != nil {
			return err
		}
		move := peer.Put
		if s.Spec.Load == cell.Get {
			move = peer.Get
		}
		for range rebuildDepth {
			data, counter := make([]byte, s.Spec.Beside), s.Tally.Beside()
			go func() {
				var err error
				for ; err == nil; counter.Add(s.Spec.Beside) {
					err = move(context.Background(), d.key, 0, data, rma.Background())
				}
				s.Tally.Fail(err)
			}()
		}
	}
	return nil
}
