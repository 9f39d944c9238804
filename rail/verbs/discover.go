package verbs

import (
	"errors"
	"strconv"

	"github.com/Mellanox/rdmamap"

	"railyard/rail"
)

// Discover returns a binding, with the given options, for each RDMA port of this host that can carry a rail now. skipped says why
// ports were left out, or why there is none; it may be set beside bindings.
func Discover(opts ...rail.BindingOption) (bindings []rail.Binding, skipped error) {
	if err := Available(); err != nil {
		return nil, err
	}
	for _, device := range rdmamap.GetRdmaDeviceList() {
		for _, name := range rdmamap.GetPorts(device) {
			port, err := strconv.Atoi(name)
			b := rail.Verbs(device, port, opts...)
			if err == nil {
				err = probe(b)
			}
			if skipped = errors.Join(skipped, err); err == nil {
				bindings = append(bindings, b)
			}
		}
	}
	if len(bindings) == 0 && skipped == nil {
		skipped = ErrNoDevice
	}
	return bindings, skipped
}
