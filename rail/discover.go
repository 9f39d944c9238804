package rail

import (
	"cmp"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/Mellanox/rdmamap"

	"railyard/rail/nic"
)

// Device describes a local NIC.
type Device struct {
	Name string
	// Kind is the kernel's link type, such as "device" (hardware), "veth" or "bond". It is empty if unknown.
	Kind string
	// Driver is the kernel module of hardware.
	Driver string
	// Addresses are the routable addresses, those that the host is most likely to keep first.
	Addresses []netip.Prefix
	// Up reports whether the NIC is enabled and has a carrier.
	Up bool
	// Speed is in bits per second, or 0 if unknown.
	Speed uint64
	// RDMA names the NIC's RDMA device, if any.
	RDMA string
	// Usable reports whether a node without explicit bindings uses the NIC. Why explains an exclusion or a problem.
	Usable bool
	Why    string
	// Portless marks an interface that only holds addresses, whose traffic other NICs carry: loopback, a dummy or an empty bridge.
	Portless bool
}

// Binding returns a TCP binding for the NIC's first address, or false if the NIC is not usable. Port 0 is ephemeral.
func (d Device) Binding(port uint16) (b Binding, ok bool) {
	if !d.Usable || len(d.Addresses) == 0 {
		return Binding{}, false
	}
	b = TCP(netip.AddrPortFrom(d.Addresses[0].Addr(), port).String())
	b.Name = d.Name
	return b, true
}

// interfaceInfo is what the kernel reports about one interface. Deciding on its usability needs no further I/O.
type interfaceInfo struct {
	name, kind, driver, master string
	flags                      net.Flags
	addresses                  []netip.Prefix
	speed                      uint64
	rdma                       string
	// hasPorts is set for a bridge that has any port, and hasUplink if one of them leads to other hosts.
	hasPorts, hasUplink bool
}

// Discover lists this host's NICs, usable ones first, then by name. It needs no privileges, and omits attributes that it cannot
// read.
func Discover() ([]Device, error) {
	host, err := Look()
	return host.Cards, err
}

// hostOf describes a list of interfaces. It does no I/O, but complete may, to add attributes.
func hostOf(list []nic.Interface, complete func(*interfaceInfo)) Host {
	infos := make(map[int]*interfaceInfo, len(list))
	for _, i := range list {
		infos[i.Index] = &interfaceInfo{name: i.Name, kind: i.Kind, flags: i.Flags, addresses: routable(i.Addresses)}
	}
	for _, i := range list {
		if master := infos[i.Master]; master != nil {
			infos[i.Index].master = master.name
			master.hasPorts, master.hasUplink = true, master.hasUplink || isUplink(i, master.name)
		}
	}
	host := Host{Addresses: localAddresses(list)}
	for _, i := range list {
		complete(infos[i.Index])
		host.Cards = append(host.Cards, infos[i.Index].device())
	}
	slices.SortFunc(host.Cards, func(a, b Device) int { return cmp.Or(trueLast(!a.Usable, !b.Usable), cmp.Compare(a.Name, b.Name)) })
	return host
}

func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// isUplink reports whether the port of a bridge leads to other hosts. The kernel does not say which end of a veth pair is the guest's,
// so there the names decide.
func isUplink(port nic.Interface, bridge string) bool {
	if port.Kind == "veth" {
		return !nic.IsGuestBridge(bridge) && !nic.IsGuestPort(port.Name)
	}
	return slices.Contains(usableKinds, port.Kind) || slices.Contains([]string{"team", "dsa", "macsec"}, port.Kind)
}

// readHardware adds what sysfs knows about the interface, and leaves unreadable attributes empty. Usability does not depend on
// them, because sysfs shows the network namespace that mounted it, which may not be ours.
func (c *interfaceInfo) readHardware(sysfs string) {
	dir := filepath.Join(sysfs, c.name)
	c.driver, c.speed, c.rdma = linkBase(filepath.Join(dir, "device", "driver")), nic.Speed(sysfs, c.name), rdmaOf(c.name)
}

// routable returns the addresses that another host could dial, IPv4 first. Within a family the stable ones come first, because the first
// may name the node. Failover tools such as keepalived and kube-vip add their addresses without a subnet.
func routable(addresses []nic.Address) (kept []netip.Prefix) {
	addresses = slices.DeleteFunc(slices.Clone(addresses), func(a nic.Address) bool { return !a.Prefix.Addr().IsGlobalUnicast() })
	slices.SortStableFunc(addresses, func(a, b nic.Address) int {
		return cmp.Or(trueLast(a.Prefix.Addr().Is6(), b.Prefix.Addr().Is6()), trueLast(a.Transient, b.Transient),
			trueLast(a.Prefix.IsSingleIP(), b.Prefix.IsSingleIP()))
	})
	for _, a := range addresses {
		kept = append(kept, a.Prefix)
	}
	return kept
}

func linkBase(path string) string {
	target, err := os.Readlink(path)
	if err != nil {
		return ""
	}
	return filepath.Base(target)
}

// rdmaOf returns the name of a NIC's RDMA device, or "". The library can panic on hardware that it does not expect, which is treated as
// having none.
func rdmaOf(name string) (device string) {
	defer func() {
		if recover() != nil {
			device = ""
		}
	}()
	device, err := rdmamap.GetRdmaDeviceForNetdevice(name)
	if err != nil {
		return ""
	}
	return device
}

// usableKinds are the link types that lead to another host or container directly. The others stay on this host, or are tunnels over some
// other NIC.
var usableKinds = []string{"device", "veth", "bond", "vlan", "macvlan", "ipvlan", "ipoib", "vf", "netvsc"}

const (
	kindBridge  = "bridge"
	whyLoopback = "loopback: reaches only this host"
)

// device converts the attributes, and decides whether the NIC is usable.
func (c interfaceInfo) device() Device {
	d := Device{
		Name: c.name, Kind: c.kind, Driver: c.driver, Addresses: c.addresses, Speed: c.speed, RDMA: c.rdma,
		Up: c.flags&net.FlagUp != 0 && c.flags&net.FlagRunning != 0,
	}
	d.Portless = c.flags&net.FlagLoopback != 0 || c.kind == "dummy" ||
		c.kind == kindBridge && !c.hasPorts && !nic.IsGuestBridge(c.name)
	d.Usable, d.Why = c.usability()
	return d
}

func (c interfaceInfo) usability() (usable bool, why string) {
	switch {
	case c.flags&net.FlagLoopback != 0:
		return false, whyLoopback
	case c.master != "":
		return false, "part of " + c.master + ", which is used instead if it is usable"
	case c.kind == kindBridge && !c.hasUplink:
		return false, "a bridge without a port that leads to other hosts; name it as a rail to use it"
	case c.kind != kindBridge && !slices.Contains(usableKinds, c.kind):
		return false, "a virtual device (" + orUnknown(c.kind) + "); bind a rail to its address to use it"
	case c.flags&net.FlagUp == 0:
		return false, "administratively down: ip link set " + c.name + " up"
	case len(c.addresses) == 0:
		return false, "no routable address"
	case c.flags&net.FlagRunning == 0:
		return true, "no carrier; its rail starts when the link is up"
	}
	return true, ""
}

func orUnknown(kind string) string {
	if kind == "" {
		return "of unknown kind"
	}
	return kind
}
