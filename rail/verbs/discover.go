package verbs

import (
	"errors"

	"railyard/rail"
)

// Discover returns a binding, with the given options, for each RDMA port of this host that can carry a rail now. skipped says why
// ports were left out, or why there is none; it may be set beside bindings.
func Discover(opts ...rail.BindingOption) (bindings []rail.Binding, skipped error) {
	if err := Available(); err != nil {
		return nil, err
	}
	for _, b := range rail.RDMAPorts(opts...) {
		if err := probe(b); err != nil {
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
