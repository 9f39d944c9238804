package verbs

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"

	"railyard/rail"
)

// path is the local end of a queue pair: a port with a binding's settings applied.
type path struct {
	port      Port
	fabric    rail.Fabric
	pkeyIndex uint16
}

// findPath looks the settings up in the port's tables. Indices change when addresses come and go, so each connection does it anew.
func findPath(root, device string, port int, fabric rail.Fabric) (p path, err error) {
	p.fabric = fabric
	if p.port, err = find(root, device, port); err != nil {
		return p, err
	}
	if err := p.port.Usable(); err != nil && (fabric.GID == "" || !p.port.Active) {
		return p, err
	}
	dir := filepath.Join(root, device, "ports", strconv.Itoa(port))
	if fabric.GID != "" && !p.port.selectGID(dir, fabric.GID) {
		return p, fmt.Errorf("%s has no GID %s (see %s/gids): %w", p.port, fabric.GID, dir, ErrNoGID)
	}
	if fabric.PKey != 0 {
		var ok bool
		if p.pkeyIndex, ok = findPKey(dir, fabric.PKey); !ok {
			return p, fmt.Errorf("%s, pkey %#04x (see %s/pkeys): %w", p.port, fabric.PKey, dir, ErrNoPKey)
		}
	}
	return p, p.port.Usable()
}

// selectGID switches to the GID with the given index or address, and reports whether there is one.
func (p *Port) selectGID(dir, want string) bool {
	first, last := 0, maxGIDs-1
	address, err := netip.ParseAddr(want)
	if err != nil {
		if first, err = strconv.Atoi(want); err != nil {
			return false
		}
		last = first
	}
	for i := first; i <= last; i++ {
		index := strconv.Itoa(i)
		gid, ok := parseGID(read(dir, "gids", index))
		if ok && address.IsValid() {
			ok = gid == address.As16() && (!p.Ethernet || read(dir, "gid_attrs", "types", index) == "RoCE v2") &&
				(address.Zone() == "" || address.Zone() == read(dir, "gid_attrs", "ndevs", index))
		}
		if ok {
			p.GID, p.GIDIndex, p.HasGID, p.Netdev = gid, i, true, read(dir, "gid_attrs", "ndevs", index)
			return true
		}
	}
	return false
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
	dir := func(p *Port) string { return filepath.Join(root, p.Device, "ports", strconv.Itoa(p.Port)) }
	for i := range ports {
		p := &ports[i]
		p.readAddress(dir(p))
		if have, err := p.Address(); err == nil && have.WithZone("") == ip.Unmap().WithZone("") {
			return findPath(root, p.Device, p.Port, fabric)
		}
	}
	fabric.GID = ip.String()
	for _, p := range ports {
		if !p.selectGID(dir(&p), fabric.GID) {
			continue
		}
		if found, err := findPath(root, p.Device, p.Port, fabric); err == nil {
			return found, nil
		}
	}
	return path{}, fmt.Errorf("no RDMA port has the address %s: %w", ip, ErrNoDevice)
}

// refresh looks the path up again.
func (p path) refresh() (path, error) { return findPath(sysfs, p.port.Device, p.port.Port, p.fabric) }
