package nic

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Interface is a network interface and its addresses. Its slices are shared, and must not be modified.
type Interface struct {
	Index int
	// Kind is the kernel's link type, such as "device" or "veth", or empty if that is unknown.
	Name, Kind string
	// Master is the index of the bridge or bond that the interface is a port of, or 0.
	Master    int
	Flags     net.Flags
	Addresses []Address
}

// Address is an address of an interface.
type Address struct {
	Prefix netip.Prefix
	// Transient marks an address that the host is not expected to keep: a temporary or deprecated one, or an alias such as "eth0:1".
	Transient bool
}

func (i Interface) equal(j Interface) bool {
	return i.Name == j.Name && i.Kind == j.Kind && i.Master == j.Master && i.Flags == j.Flags && slices.Equal(i.Addresses, j.Addresses)
}

// Inventory is a copy of the kernel's list of interfaces. [Inventory.Follow] keeps it current by applying each change, so that a host
// with thousands of addresses is not listed again for one new interface. The zero value is empty. It is safe for concurrent use.
type Inventory struct {
	mu      sync.Mutex
	byIndex map[int]Interface // written only by Follow, which may therefore read it without the lock
	current bool
}

// Changed receives an interface that is new, has changed or is gone.
type Changed func(i Interface, gone bool)

// List returns the host's interfaces in the order of their indexes. It asks the kernel unless Follow is running.
func (v *Inventory) List() ([]Interface, error) {
	v.mu.Lock()
	list, current := slices.Collect(maps.Values(v.byIndex)), v.current
	v.mu.Unlock()
	if !current {
		return List()
	}
	slices.SortFunc(list, func(a, b Interface) int { return cmp.Compare(a.Index, b.Index) })
	return list, nil
}

func (v *Inventory) outdate() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.current = false
}

// replace installs a complete list, and reports how it differs from the previous one.
func (v *Inventory) replace(list []Interface, changed Changed) {
	next := make(map[int]Interface, len(list))
	for _, i := range list {
		next[i.Index] = i
	}
	v.mu.Lock()
	old := v.byIndex
	v.byIndex, v.current = next, true
	v.mu.Unlock()
	for index, i := range old {
		if next[index].Name != i.Name {
			changed(i, true)
		}
	}
	for _, i := range list {
		if !old[i.Index].equal(i) {
			changed(i, false)
		}
	}
}
