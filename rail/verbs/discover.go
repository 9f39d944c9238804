package verbs

import (
	"errors"
	"fmt"
	"os"
	"time"

	"railyard/rail"
)

// probeTimeout is how long Discover waits for a device, so that a hung one does not keep a node from starting on the others.
const probeTimeout = 5 * time.Second

// Discover returns a binding, with the given options, for each RDMA port of this host that can carry a rail now. skipped says why
// ports were left out, or why there is none; it may be set beside bindings. A port that does not respond in 5 seconds is left out.
func Discover(opts ...rail.BindingOption) (bindings []rail.Binding, skipped error) {
	if err := Available(); err != nil {
		return nil, err
	}
	ports := rail.RDMAPorts(opts...)
	results := make([]chan error, len(ports))
	for i, b := range ports {
		results[i] = make(chan error, 2)
		timeout := time.AfterFunc(probeTimeout, func() {
			results[i] <- fmt.Errorf("verbs: %s did not respond in %s: %w", b, probeTimeout, os.ErrDeadlineExceeded)
		})
		go func() {
			defer timeout.Stop()
			results[i] <- probe(b)
		}()
	}
	for i, b := range ports {
		if err := <-results[i]; err != nil {
			skipped = errors.Join(skipped, err)
		} else {
			bindings = append(bindings, b)
		}
	}
	if len(bindings) == 0 && skipped == nil {
		skipped = ErrNoDevice
	}
	return bindings, skipped
}
