package verbs

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"

	"railyard/rail"
)

// path is the local end of a queue pair: a port with a binding's settings applied.
type path struct {
	port      Port
	fabric    rail.Fabric
	pkeyIndex uint16
	// source is the IP address for connection setup. On RoCE it and gidType identify the GID, whose index changes when addresses come and
	// go. The first lookup sets both.
	source  netip.Addr
	gidType string
}

// roceV2 is the type of GID that is used, unless a binding gives the index of another.
const roceV2 = "RoCE v2"

// findPath looks a binding's settings up in the port's tables.
func findPath(root, device string, port int, fabric rail.Fabric) (path, error) {
	return path{port: Port{Device: device, Port: port}, fabric: fabric}.refresh(root)
}

// refresh returns the path with the port's current state and indices. Each connection calls it.
func (p path) refresh(root string) (_ path, err error) {
	if p.port, err = find(root, p.port.Device, p.port.Port); err != nil {
		return p, err
	}
	if err := p.port.Usable(); err != nil && (p.fabric.GID == "" || !p.port.Active) {
		return p, err
	}
	dir := p.port.dir(root)
	if err := p.findGID(dir); err != nil {
		return p, err
	}
	if p.fabric.PKey != 0 {
		var ok bool
		if p.pkeyIndex, ok = findPKey(dir, p.fabric.PKey); !ok {
			return p, fmt.Errorf("%s, pkey %#04x (see %s/pkeys): %w", p.port, p.fabric.PKey, dir, ErrNoPKey)
		}
	}
	if err := p.port.Usable(); err != nil || p.source.IsValid() {
		return p, err
	}
	p.source, err = p.port.address(root)
	return p, err
}

// findGID switches from the port's default GID to the path's.
func (p *path) findGID(dir string) error {
	want := p.fabric.GID
	found := want == "" || p.port.selectGID(dir, want)
	if p.port.Ethernet && p.source.IsValid() {
		want = p.source.String()
		ip, _ := p.port.Address() // invalid without a GID
		if found = ip == p.source && (p.gidType == "" || p.gidType == gidType(dir, p.port.GIDIndex)); !found {
			found = p.port.selectAddress(dir, p.source, cmp.Or(p.gidType, roceV2))
		}
	}
	if !found {
		return fmt.Errorf("%s has no GID %s (see %s/gids): %w", p.port, want, dir, ErrNoGID)
	}
	p.gidType = gidType(dir, p.port.GIDIndex)
	return nil
}

func gidType(dir string, index int) string {
	return read(dir, "gid_attrs", "types", strconv.Itoa(index))
}

// selectGID switches to the GID with the given index or address, and reports whether there is one.
func (p *Port) selectGID(dir, want string) bool {
	if address, err := netip.ParseAddr(want); err == nil {
		return p.selectAddress(dir, address, roceV2)
	}
	index, err := strconv.Atoi(want)
	return err == nil && p.selectIndex(dir, index)
}

// selectAddress is selectGID for an address. The type counts only on RoCE.
func (p *Port) selectAddress(dir string, address netip.Addr, wantType string) bool {
	for i := range maxGIDs {
		c := *p
		if !c.selectIndex(dir, i) || c.GID != address.As16() {
			continue
		}
		if (!p.Ethernet || gidType(dir, i) == wantType) && (address.Zone() == "" || address.Zone() == c.Netdev) {
			*p = c
			return true
		}
	}
	return false
}

func (p *Port) selectIndex(dir string, i int) bool {
	index := strconv.Itoa(i)
	gid, ok := parseGID(read(dir, "gids", index))
	if ok {
		p.GID, p.GIDIndex, p.HasGID, p.Netdev = gid, i, true, read(dir, "gid_attrs", "ndevs", index)
	}
	return ok
}

// findPKey returns the index of a partition key, preferring full membership.
func findPKey(dir string, want uint16) (index uint16, found bool) {
	const fullMember = 0x8000
	for i := 0; ; i++ {
		key, err := strconv.ParseUint(read(dir, "pkeys", strconv.Itoa(i)), 0, 16)
		switch {
		case err != nil || want == fullMember:
			return index, found
		case uint16(key) == want|fullMember:
			return uint16(i), true
		case uint16(key) == want&^fullMember:
			index, found = uint16(i), true
		}
	}
}

// pathAt returns the path of the port that has an address ("ip" or "ip:port") among its GIDs, or on its IPoIB interface.
func pathAt(root, address string, fabric rail.Fabric) (path, error) {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		ap, errPort := netip.ParseAddrPort(address)
		if errPort != nil {
			return path{}, fmt.Errorf(`verbs: %q is not an RDMA port address (see "railyard info"): %w`, address, errPort)
		}
		ip = ap.Addr()
	}
	ports, err := list(root)
	if err != nil {
		return path{}, fmt.Errorf("verbs: %s is not an RDMA port address: %w", ip, err)
	}
	for i := range ports {
		p := &ports[i]
		p.readAddress(p.dir(root))
		if have, err := p.Address(); err == nil && have.WithZone("") == ip.Unmap().WithZone("") {
			return findPath(root, p.Device, p.Port, fabric)
		}
	}
	fabric.GID = ip.String()
	for _, p := range ports {
		if !p.selectGID(p.dir(root), fabric.GID) {
			continue
		}
		if found, err := findPath(root, p.Device, p.Port, fabric); err == nil {
			return found, nil
		}
	}
	return path{}, fmt.Errorf("no RDMA port has the address %s: %w", ip, ErrNoDevice)
}
