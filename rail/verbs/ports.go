package verbs

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"railyard/rail/nic"
)

// sysfs is where the kernel describes its RDMA devices.
const sysfs = "/sys/class/infiniband"

// maxGIDs bounds the addresses that are looked at on one port.
const maxGIDs = 256

// GID is a port's address: an IPv6 address, or an IPv4 one mapped into it.
type GID [16]byte

// Port is one port of an RDMA device, as sysfs shows it.
type Port struct {
	Device string
	Port   int // from 1
	// Active: it carries traffic. State is the kernel's word for it ("ACTIVE", "DOWN", "INIT").
	Active bool
	State  string
	// Ethernet: RoCE, which needs a GID; else InfiniBand, which needs LID.
	Ethernet bool
	LID      uint16
	// Rate is in bits a second; 0: unknown.
	Rate uint64
	// NUMA is the node that the card is next to; -1: unknown, or all the same.
	NUMA int
	// GID is the address to use, at GIDIndex of the port's table; HasGID is false where there is none that will do.
	GID      GID
	GIDIndex int
	HasGID   bool
	// Netdev is the network card of that GID.
	Netdev string
	// NoRC is set for a device that is not an InfiniBand or RoCE channel adapter.
	NoRC bool
}

// String is the port as a binding shows it.
func (p Port) String() string { return p.Device + "/" + strconv.Itoa(p.Port) }

// Usable is nil where a queue pair can be connected, as far as can be seen from here, and else wraps ErrNoRC, ErrPortDown or ErrNoGID.
func (p Port) Usable() error {
	switch {
	case p.NoRC:
		return fmt.Errorf("%s is not a channel adapter: %w", p, ErrNoRC)
	case !p.Active:
		return fmt.Errorf("%s is %s: %w", p, p.State, ErrPortDown)
	case p.Ethernet && !p.HasGID:
		return fmt.Errorf("%s: %w", p, ErrNoGID)
	}
	return nil
}

// Accessible returns why this process cannot open the port's device, such as ErrNoDeviceFile or ErrNoProvider, or nil.
func (p Port) Accessible() error { return checkAccess(p.Device) }

// Look lists the RDMA ports of this host by name. A host without any gives ErrNoDevice.
func Look() ([]Port, error) { return look(sysfs) }

// Find gives one port. The error wraps ErrNoDevice and names those that there are.
func Find(device string, port int) (Port, error) { return find(sysfs, device, port) }

func find(root, device string, port int) (Port, error) {
	if dir := filepath.Join(root, device); read(dir, "ports", strconv.Itoa(port), "state") != "" {
		return readPort(dir, device, port), nil
	}
	ports, err := list(root)
	if err != nil {
		return Port{}, fmt.Errorf("%s/%d: %w", device, port, err)
	}
	names := make([]string, 0, len(ports))
	for _, p := range ports {
		names = append(names, p.String())
	}
	return Port{}, fmt.Errorf("%s/%d is not one of %s: %w", device, port, strings.Join(names, ", "), ErrNoDevice)
}

func look(root string) ([]Port, error) {
	ports, err := list(root)
	for i, p := range ports {
		ports[i] = readPort(filepath.Join(root, p.Device), p.Device, p.Port)
	}
	return ports, err
}

// list returns the ports with their names only. Reading a port's state, LID or rate is a firmware command, so a search for one port
// must not do that for the others.
func list(root string) ([]Port, error) {
	devices, err := os.ReadDir(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the RDMA devices cannot be listed (%w): %w", err, ErrNoDevice)
	}
	var ports []Port
	for _, d := range devices {
		entries, _ := os.ReadDir(filepath.Join(root, d.Name(), "ports")) // a device that is just leaving has none
		for _, e := range entries {
			if n, err := strconv.Atoi(e.Name()); err == nil {
				ports = append(ports, Port{Device: d.Name(), Port: n})
			}
		}
	}
	if len(ports) == 0 {
		return nil, ErrNoDevice
	}
	slices.SortFunc(ports, func(a, b Port) int {
		if c := strings.Compare(a.Device, b.Device); c != 0 {
			return c
		}
		return a.Port - b.Port
	})
	return ports, nil
}

// readPort collects what can be read; what cannot stays empty, which Usable judges.
func readPort(dir, device string, n int) Port {
	port := filepath.Join(dir, "ports", strconv.Itoa(n))
	p := Port{Device: device, Port: n, NUMA: -1, State: "unknown"}
	if _, name, ok := strings.Cut(read(port, "state"), ": "); ok { // "4: ACTIVE"
		p.State, p.Active = name, name == "ACTIVE"
	}
	if kind := read(dir, "node_type"); kind != "" {
		p.NoRC = kind != "1: CA"
	}
	if lid, err := strconv.ParseUint(read(port, "lid"), 0, 16); err == nil {
		p.LID = uint16(lid)
	}
	if fields := strings.Fields(read(port, "rate")); len(fields) > 1 { // "100 Gb/sec (4X EDR)"
		if gigabits, err := strconv.ParseFloat(fields[0], 64); err == nil && gigabits > 0 {
			p.Rate = uint64(gigabits * 1e9)
		}
	}
	if node, err := strconv.Atoi(read(dir, "device", "numa_node")); err == nil {
		p.NUMA = node
	}
	p.readAddress(port)
	return p
}

// readAddress reads the link layer and the default GID, which the kernel answers without the device.
//
// The default is the first routable RoCE v2 GID, IPv4 before IPv6, and a link-local one only if there is no other. In a container the table
// also lists the host's addresses, so those of this network namespace come first. On InfiniBand it is the first GID, which may go unused.
func (p *Port) readAddress(dir string) {
	p.Ethernet = read(dir, "link_layer") == "Ethernet"
	var candidates []Port
	for i := range maxGIDs {
		c := *p
		if !c.selectIndex(dir, i) || p.Ethernet && gidType(dir, i) != roceV2 {
			continue
		}
		if c.GID.rank() == nic.RoutableIPv4 && c.hasLocalGID() { // none is better, and each connection searches a table of hundreds
			*p = c
			return
		}
		candidates = append(candidates, c)
	}
	if len(candidates) > 0 {
		slices.SortStableFunc(candidates, func(a, b Port) int { return cmp.Compare(b.GID.rank(), a.GID.rank()) })
		*p = candidates[max(slices.IndexFunc(candidates, Port.hasLocalGID), 0)]
	}
}

// hasLocalGID reports whether a RoCE port's GID is an address of this network namespace. It binds a socket, because listing the
// addresses takes a kernel lock that the driver of a hung NIC may hold.
func (p Port) hasLocalGID() bool {
	if !p.Ethernet {
		return false
	}
	ip, err := p.Address()
	if err != nil {
		return false
	}
	socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	if err != nil {
		return false
	}
	_ = socket.Close()
	return true
}

func (g GID) rank() nic.Rank { return nic.RankOf(netip.AddrFrom16(g)) }

func parseGID(text string) (GID, bool) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, ":", ""))
	if err != nil || len(raw) != len(GID{}) {
		return GID{}, false
	}
	return GID(raw), GID(raw) != GID{}
}

func read(path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}
