package rail

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"railyard/rail/nic"
)

// Host is a snapshot of this host's NICs and addresses.
//
// Plumbing: applications do not need it.
type Host struct {
	Cards     []Device
	Addresses []LocalAddress
}

// Look lists this host's NICs and addresses.
func Look() (Host, error) {
	return look(func(c *interfaceInfo) { c.readHardware(nic.Sysfs) })
}

// look asks the kernel for the NICs, and has complete add attributes to each.
func look(complete func(*interfaceInfo)) (Host, error) {
	list, err := nic.List()
	if err != nil {
		return Host{}, fmt.Errorf("rail: cannot list NICs (name their addresses in Config.Rails): %w", err)
	}
	return hostOf(list, complete), nil
}

// The reasons that Host.Lacks gives.
var (
	errNoSuchNIC       = errors.New("no such NIC on this host")
	errNoAddress       = errors.New("no routable address")
	errAddressRemoved  = errors.New("address removed")
	errAddressNotLocal = errors.New("no local NIC has this address")
	errNotAllowed      = errors.New("cannot carry a rail")
)

// Choose resolves bindings to addresses, in order. A NIC name becomes its first address, if it has one, and a group the first
// address of each of its NICs. No bindings mean every usable NIC.
func Choose(named []Binding, host Host) []Binding {
	var chosen []Binding
	if len(named) == 0 {
		for _, d := range host.bridgesLast() {
			if b, ok := d.Binding(0); ok {
				chosen = append(chosen, b)
			}
		}
		return chosen
	}
	for i, b := range named {
		if b.Group() {
			chosen = append(chosen, b.expand(narrowerThan(named, i), host)...)
			continue
		}
		if !b.Follows() {
			chosen = append(chosen, b)
			continue
		}
		if d := host.device(b.Name); d != nil && len(d.Addresses) > 0 {
			chosen = append(chosen, b.At(b.Name, d.Addresses[0].Addr()))
		}
	}
	return chosen
}

// device returns the named NIC, or nil.
func (h Host) device(name string) *Device {
	i := slices.IndexFunc(h.Cards, func(d Device) bool { return d.Name == name })
	if i < 0 {
		return nil
	}
	return &h.Cards[i]
}

// Lacks returns why the host cannot serve a binding. It returns nil if the host can, or if only a dial could tell.
func (h Host) Lacks(b Binding) error {
	ap, err := netip.ParseAddrPort(b.Address)
	if b.Kind != KindTCP && b.Kind != KindVerbs || err != nil || ap.Addr().IsLoopback() {
		return nil //nolint:nilerr // the kind's own notation: only a dial can tell
	}
	if b.Name == "" || b.Kind == KindVerbs {
		for _, a := range h.Addresses {
			if a.Prefix.Addr().Unmap() == ap.Addr().Unmap().WithZone("") {
				return nil
			}
		}
		return errAddressNotLocal
	}
	d := h.device(b.Name)
	switch {
	case d == nil:
		return fmt.Errorf("NIC %s: %w", b.Name, errNoSuchNIC)
	case len(d.Addresses) == 0:
		return fmt.Errorf("NIC %s: %w", b.Name, errNoAddress)
	case !slices.ContainsFunc(d.Addresses, func(p netip.Prefix) bool { return p.Addr() == ap.Addr() }):
		return fmt.Errorf("NIC %s: %w (%s)", b.Name, errAddressRemoved, ap.Addr())
	case !d.Usable:
		return fmt.Errorf("NIC %s %w: %s", b.Name, errNotAllowed, d.Why)
	}
	return nil
}

// IgnoredError explains why discovery skipped a NIC.
type IgnoredError struct {
	// Card is the NIC's name, and Why the reason that `railyard info` shows.
	Card, Why string
}

// Error names the NIC and the reason.
func (e *IgnoredError) Error() string {
	return fmt.Sprintf("NIC %s is not used: %s", e.Card, e.Why)
}

// Ignored lists the NICs, other than loopback, that discovery skips.
func (h Host) Ignored() []*IgnoredError {
	var list []*IgnoredError
	for _, d := range h.Cards {
		if _, ok := d.Binding(0); !ok && d.Why != whyLoopback {
			list = append(list, &IgnoredError{Card: d.Name, Why: d.Why})
		}
	}
	return list
}
