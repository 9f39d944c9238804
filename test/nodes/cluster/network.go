package main

import (
	"railyard/actors"
	"railyard/rail/railtest"
)

// This file reaches the cluster's network, for the faults that package actorstest does not offer.

// findNetwork takes the network from the transport of the first node that starts.
func (w *world) findNetwork(_ int, c *actors.Config) {
	if w.network == nil {
		w.network = c.Transports[0].(interface{ Network() *railtest.Network }).Network()
	}
}

func (w *world) wire(a, b string) railtest.Wire { return w.network.Wire(a, b) }
