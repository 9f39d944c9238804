package nics

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/rail"
)

// presence tracks whether the host still has a device.
type presence struct {
	// requested is the binding before the kernel assigned it a port.
	requested rail.Binding
	// explicit is set if the configuration names the address itself. Such a device is kept however long it is missing.
	explicit bool
	// everListed is set once the host has listed the address. Some addresses can be bound without ever being listed, such as
	// 127.0.0.2, and those must not count as missing.
	everListed bool
	// missing is why the device is absent, or nil if it is present.
	missing      error
	missingSince time.Duration
}

// hostView is the result of listing the host's NICs.
type hostView struct {
	// wanted are the bindings that the configuration selects on this host.
	wanted []rail.Binding
	// lacks returns why the host does not have a binding's address, or nil.
	lacks func(rail.Binding) error
}

// changes is the difference between the node's devices and the host. The integers are indexes of devices.
type changes struct {
	open     []rail.Binding // wanted, and without a listener
	lost     []int          // missing as of now
	returned []int          // present again
	expired  []int          // missing for too long
	// nextExpiry is the time until the next missing device expires, or 0 if none will.
	nextExpiry time.Duration
}

var errUnwanted = errors.New("the node no longer uses this address of the NIC")

// compare updates each device's presence and returns what has changed. It does no I/O.
func compare(now, removeAfter time.Duration, devices []*presence, host hostView) (c changes) {
	for i, p := range devices {
		why := p.whyMissing(host)
		switch {
		case why == nil && p.missing != nil:
			p.missing = nil
			c.returned = append(c.returned, i)
		case why != nil && p.missing == nil:
			p.missing, p.missingSince = p.explain(why, removeAfter), now
			c.lost = append(c.lost, i)
		}
		p.everListed = p.everListed || p.whyUnlisted(host.lacks) == nil
		if p.missing == nil || p.explicit {
			continue
		}
		switch left := p.missingSince + removeAfter - now; {
		case left <= 0:
			c.expired = append(c.expired, i)
		case c.nextExpiry == 0 || left < c.nextExpiry:
			c.nextExpiry = left
		}
	}
	for _, b := range host.wanted {
		if !slices.ContainsFunc(devices, func(p *presence) bool { return sameBinding(p.requested, b) }) {
			c.open = append(c.open, b)
		}
	}
	return c
}

func sameBinding(a, b rail.Binding) bool {
	return a.Kind == b.Kind && a.String() == b.String() && a.Address == b.Address && a.Fabric.GID == b.Fabric.GID
}

// whyMissing returns why the device counts as absent from the host, or nil.
func (p *presence) whyMissing(host hostView) error {
	why := p.whyUnlisted(host.lacks)
	switch {
	case p.explicit && !p.everListed:
		return nil
	case p.explicit:
		return why
	case slices.ContainsFunc(host.wanted, func(b rail.Binding) bool { return sameBinding(p.requested, b) }):
		return nil
	case why == nil:
		return errUnwanted
	}
	return why
}

// whyUnlisted returns why the host does not list the device's address, or nil. An explicit address may move between NICs.
func (p *presence) whyUnlisted(lacks func(rail.Binding) error) error {
	b := p.requested
	if p.explicit {
		b.Name = ""
	}
	return lacks(b)
}

// explain adds to the reason for a device's absence what the node will do about it.
func (p *presence) explain(why error, removeAfter time.Duration) error {
	if p.explicit {
		return fmt.Errorf("NIC unavailable: %w; retrying its rails until it returns", why)
	}
	return fmt.Errorf("NIC unavailable: %w; its rails will be removed unless it returns within %s", why, removeAfter)
}
