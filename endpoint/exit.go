package endpoint

import (
	"errors"
	"fmt"
	"time"

	"railyard/rma"
)

// exitInterval is the least time between two rounds of connection attempts that look for a peer's exit.
const exitInterval = 200 * time.Millisecond

// watchForExit implements Config.EndOnRefusal: while no rail is heard, it ends the endpoint if all the peer's addresses refuse.
func (e *Endpoint) watchForExit() {
	if !e.m.cfg.EndOnRefusal || !e.silent() || !e.probing.CompareAndSwap(false, true) {
		return
	}
	e.m.track(func() {
		for e.sleepUntil(e.m.now() + exitInterval) {
			if !e.silent() {
				e.probing.Store(false)
				e.watchForExit() // in case it has just fallen silent again
				return
			}
			if _, err := e.locatePeer(e.address); errors.Is(err, errAllRefused) && e.silent() {
				e.end(fmt.Errorf("every address of %s refuses connections (Config.EndOnRefusal): %w",
					e.address, join(rma.ErrEndpointDown, err)))
			}
		}
	})
}
