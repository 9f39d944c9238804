package rail

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/Mellanox/rdmamap"
	"github.com/vishvananda/netlink"
)

// sysfsNet is where the kernel describes its network interfaces.
const sysfsNet = "/sys/class/net"

// Device describes a local NIC.
type Device struct {
	Name string
	// Kind is the kernel's link type, such as "device" (hardware), "veth" or "bond". It is empty if unknown.
	Kind string
	// Driver is the kernel module of hardware.
	Driver string
	// Addresses are the routable addresses, in order of preference.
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
}

// Discover lists this host's NICs, usable ones first, then by name. It needs no privileges, and omits attributes that it cannot
// read.
func Discover() ([]Device, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("rail: cannot list NICs (name them in Config.Rails): %w", err)
	}
	links := queryNetlink()
	devices := make([]Device, 0, len(interfaces))
	for _, ifi := range interfaces {
		c := readInterface(sysfsNet, ifi, links[ifi.Name].kind)
		if c.master == "" {
			c.master = links[ifi.Name].master
		}
		devices = append(devices, c.device())
	}
	slices.SortFunc(devices, func(a, b Device) int {
		if a.Usable != b.Usable {
			if a.Usable {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.Name, b.Name)
	})
	return devices, nil
}

// netlinkInfo is an interface's link type, and the bond or bridge that it belongs to.
type netlinkInfo struct{ kind, master string }

// queryNetlink returns netlink's view of each interface, or nothing if netlink is unavailable. It is preferred to sysfs, which shows the
// network namespace that mounted it, and not necessarily ours.
func queryNetlink() map[string]netlinkInfo {
	links, _ := netlink.LinkList() // a list that was interrupted by a change is still better than none
	names := make(map[int]string, len(links))
	for _, link := range links {
		names[link.Attrs().Index] = link.Attrs().Name
	}
	list := make(map[string]netlinkInfo, len(links))
	for _, link := range links {
		list[link.Attrs().Name] = netlinkInfo{kind: link.Type(), master: names[link.Attrs().MasterIndex]}
	}
	return list
}

// readInterface collects the attributes of one interface, and leaves unreadable ones empty.
func readInterface(sysfs string, ifi net.Interface, kind string) interfaceInfo {
	dir := filepath.Join(sysfs, ifi.Name)
	c := interfaceInfo{
		name: ifi.Name, kind: kind, flags: ifi.Flags,
		driver: linkBase(filepath.Join(dir, "device", "driver")),
		master: linkBase(filepath.Join(dir, "master")),
		speed:  readSpeed(filepath.Join(dir, "speed")),
		rdma:   rdmaOf(ifi.Name),
	}
	if c.kind == "" {
		c.kind = sysfsKind(dir)
	}
	if addresses, err := ifi.Addrs(); err == nil {
		c.addresses = routable(addresses)
	}
	return c
}

// routable returns the addresses that another host could dial, IPv4 first.
func routable(addresses []net.Addr) []netip.Prefix {
	var kept []netip.Prefix
	for _, a := range addresses {
		p, err := netip.ParsePrefix(a.String())
		if err != nil {
			continue
		}
		if ip := p.Addr(); ip.IsGlobalUnicast() && !ip.IsLinkLocalUnicast() {
			kept = append(kept, p)
		}
	}
	slices.SortStableFunc(kept, func(a, b netip.Prefix) int {
		return cmp.Compare(a.Addr().BitLen(), b.Addr().BitLen())
	})
	return kept
}

func linkBase(path string) string {
	target, err := os.Readlink(path)
	if err != nil {
		return ""
	}
	return filepath.Base(target)
}

// readSpeed returns bits per second, or 0 if unknown. The file holds Mbit/s, or -1.
func readSpeed(path string) uint64 {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	megabits, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 32)
	if err != nil || megabits <= 0 {
		return 0
	}
	return uint64(megabits) * 1_000_000
}

// sysfsKind recognizes hardware and the most common virtual link types without netlink.
func sysfsKind(dir string) string {
	for entry, kind := range map[string]string{
		"device": "device", "bridge": "bridge", "bonding": "bond", "tun_flags": "tuntap",
	} {
		if _, err := os.Stat(filepath.Join(dir, entry)); err == nil {
			return kind
		}
	}
	return ""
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

const whyLoopback = "loopback: reaches only this host"

// device converts the attributes, and decides whether the NIC is usable.
func (c interfaceInfo) device() Device {
	d := Device{
		Name: c.name, Kind: c.kind, Driver: c.driver, Addresses: c.addresses, Speed: c.speed, RDMA: c.rdma,
		Up: c.flags&net.FlagUp != 0 && c.flags&net.FlagRunning != 0,
	}
	d.Usable, d.Why = c.usability()
	return d
}

func (c interfaceInfo) usability() (usable bool, why string) {
	switch {
	case c.flags&net.FlagLoopback != 0:
		return false, whyLoopback
	case c.master != "":
		return false, "part of " + c.master + ", which is used instead if it is usable"
	case c.kind == "bridge":
		return false, "a bridge for containers or virtual machines"
	case !slices.Contains(usableKinds, c.kind):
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
