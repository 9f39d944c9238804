//go:build !linux

package nic

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// pollInterval bounds how late a change is noticed, unless heartbeats notice it first.
const pollInterval = 2 * time.Second

// List asks the kernel for the host's interfaces.
func List() ([]Interface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("listing interfaces: %w", err)
	}
	list := make([]Interface, len(all))
	for n, i := range all {
		list[n] = Interface{Index: i.Index, Name: i.Name, Flags: i.Flags}
		addresses, _ := i.Addrs() // an interface that was just removed has none
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				list[n].Addresses = append(list[n].Addresses, Address{Prefix: p})
			}
		}
	}
	return list, nil
}

// Follow reports every interface, and then polls for changes. It returns nil when ctx ends.
func (v *Inventory) Follow(ctx context.Context, changed Changed) error {
	defer v.outdate()
	for {
		list, err := List()
		if err != nil {
			return err
		}
		v.replace(list, changed)
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return nil
		}
	}
}
