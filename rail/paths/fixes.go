package paths

import (
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
)

// Fixes are shell commands for each host that would let more paths be independent.
type Fixes struct{ Local, Remote []string }

// Fixes returns the commands that make each preferred path keep to its own NICs, given the paths that work. A pair that
// is not intended to connect gets none, unless it has a route and either works or is the only hope for redundancy.
func (t *Topology) Fixes(working []Path) (f Fixes) {
	all := t.dataCandidates(nil)
	preferred := choose(all)
	local, remote := t.Risks(working)
	for _, c := range preferred.all[:preferred.paired] {
		works := slices.ContainsFunc(working, func(w Path) bool { return w.Pair == c.Pair })
		plausible := !c.unroutable() && (works || !local.Survived || !remote.Survived)
		if c.away() || !works && t.peerHas(c.ends[0].ip) || c.down() || !c.intended(true, all) && !plausible {
			continue
		}
		p := Path{Pair: c.Pair}
		for _, w := range working { // an address that works pinned, with whichever partner, needs no rule
			p.PinLocal = p.PinLocal || w.PinLocal && w.Local == p.Local
			p.PinRemote = p.PinRemote || w.PinRemote && w.Remote == p.Remote
		}
		l, r := t.sides(p)
		f.Local, f.Remote = appendNew(f.Local, l.fixes(r)), appendNew(f.Remote, r.fixes(l))
	}
	return f
}

// peerHas reports whether another host has a local address too. It could not answer that one, whatever the routes are.
func (t *Topology) peerHas(ip netip.Addr) bool {
	return !t.SameHost && slices.ContainsFunc(t.Remote.Addresses, func(a Address) bool { return IP(a.Address) == ip })
}

func appendNew(list, more []string) []string {
	for _, s := range more {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// ARPFix makes each NIC answer and ask ARP for its own addresses only.
const ARPFix = "sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2"

// flushARP drops entries that point at the wrong NIC of the peer.
const flushARP = "ip neigh flush to "

// fluxes reports whether traffic for this end arrives, or may come to arrive, on another NIC.
func (s side) fluxes(peer side) bool {
	elsewhere := !slices.Equal(s.ports(s.ingress(peer)), s.linkOf(s.Interface()).Ports)
	return !s.Links[s.NIC].Routed && (elsewhere || len(s.rivals(s.Address)) > 0)
}

func (s side) fixes(peer side) (list []string) {
	ip, to := IP(s.Bound).WithZone(""), IP(peer.Address.Address).WithZone("")
	if !s.Subnet.IsValid() || !ip.IsValid() || !to.IsValid() {
		return nil
	}
	if s.fluxes(peer) {
		list = append(list, ARPFix)
	}
	if s.Subnet.Contains(to) && peer.fluxes(s) {
		list = append(list, flushARP+s.Subnet.Masked().String())
	}
	if s.pinned || !s.route.Strays(s.NIC) {
		return list
	}
	command, nic := "ip", shellWord(s.NIC)
	if ip.Is6() {
		command = "ip -6"
	}
	table := 10000 + crc32.ChecksumIEEE([]byte(s.NIC))%50000 // the same for a NIC whichever peer asks
	list = append(list, fmt.Sprintf("%s route replace %s dev %s table %d", command, s.Subnet.Masked(), nic, table))
	if !s.Subnet.Contains(to) {
		gateway := "GATEWAY"
		if s.route.Gateway.IsValid() {
			gateway = s.route.Gateway.WithZone("").String()
		}
		list = append(list, fmt.Sprintf("%s route replace default via %s dev %s table %d", command, gateway, nic, table))
	}
	return append(list, fmt.Sprintf("%s rule add from %s table %d", command, ip, table))
}

// shellWord quotes a name unless it is plain. NIC names come from the peer, and the commands get pasted into a root shell.
func shellWord(name string) string {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == "" {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}
