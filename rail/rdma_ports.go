package rail

import (
	"strconv"

	"github.com/Mellanox/rdmamap"
)

// RDMAPorts returns a binding for every RDMA port of this host, usable or not. verbs.Discover returns the usable ones.
func RDMAPorts(opts ...BindingOption) (bindings []Binding) {
	for _, device := range rdmamap.GetRdmaDeviceList() {
		for _, name := range rdmamap.GetPorts(device) {
			if port, err := strconv.Atoi(name); err == nil {
				bindings = append(bindings, Verbs(device, port, opts...))
			}
		}
	}
	return bindings
}
