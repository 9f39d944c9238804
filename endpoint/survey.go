package endpoint

import (
	"maps"
	"slices"
	"sync"

	"go.uber.org/zap"

	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/wire"
)

// This file keeps the topology between the two nodes of a session: each end surveys its own half and reports it to the other.

// network is what an endpoint knows about the paths to its peer.
type network struct {
	// surveying serializes surveys. It is taken before Endpoint.mu, which owns the rest.
	surveying sync.Mutex
	// topology is nil until the first survey. It is replaced, never changed.
	topology *paths.Topology
	// ours is the latest survey, and theirs the peer's latest report or nil. reported is the serial that the peer was last sent.
	ours, theirs *paths.Survey
	reported     uint64
	// implied is the serial of a survey that adds nothing to the handshake, or 0.
	implied uint64
	// applied is the serial of the peer's report that topology is made of.
	applied uint64
	// confined keeps data to the NICs that the configuration names. restricted puts a report into every handshake. Neither is reset.
	confined, restricted bool
	sameHost             bool
	// entry is the address at which the opener first reached the peer. If that is a proxy, proxied is the device behind it.
	entry   paths.Address
	proxied string
}

// enter records how the session's first rail reached the peer's device. Called with the lock held.
func (e *Endpoint) enter(r *railRecord, device string) {
	n := &e.network
	n.sameHost = e.m.nics.Snapshot().IsLocal(r.dial.To)
	n.entry = paths.Address{Kind: r.dial.Kind, Address: r.remote}
	if r.remote == device || r.dial.To == paths.Zoned(r.local, device) {
		r.path.Remote = device
	} else {
		n.proxied = device
	}
}

// advertised returns the peer's half of the topology as the peer describes it. Called with the lock held.
func (e *Endpoint) advertised() (h paths.Host) {
	if e.network.theirs != nil {
		return e.network.theirs.Host
	}
	for _, d := range e.inventory.devices {
		h.Addresses = append(h.Addresses, paths.Address{Kind: d.GetKind(), Address: d.GetAddress()})
	}
	return h
}

// dialable returns the addresses that the opener may dial. Those that the peer does not advertise are a last resort, except that a
// proxy takes the place of the device behind it. Called with the lock held.
func (e *Endpoint) dialable(advertised []paths.Address) []paths.Address {
	n := &e.network
	list := slices.DeleteFunc(slices.Clone(advertised), func(a paths.Address) bool { return a.DialOnly })
	index := func(address string) int {
		return slices.IndexFunc(list, func(a paths.Address) bool { return a.Address == address })
	}
	byNode := e.m.book.Given(e.address)
	byEntry := e.m.book.Given(n.entry.Address)
	others := slices.Concat(byNode, byEntry)
	if i := index(n.proxied); i >= 0 && index(n.entry.Address) < 0 {
		list[i].Address, list[i].Bound, list[i].PinnedPort, list[i].Secondary = n.entry.Address, "", 0, false
		others = append(others, n.proxied)
	}
	if i := index(n.entry.Address); i >= 0 {
		list[i].Kind = n.entry.Kind // the handshake has proved it
	}
	for _, address := range append(others, n.entry.Address, e.address) {
		if index(address) < 0 {
			list = append(list, paths.Address{Kind: n.entry.Kind, Address: address, Secondary: true})
		}
	}
	return list
}

// survey brings the topology up to date. It makes system calls if the node has routes.
func (e *Endpoint) survey() {
	m, n := e.m, &e.network
	n.surveying.Lock()
	defer n.surveying.Unlock()
	here := m.nics.Snapshot()
	e.mu.Lock()
	advertised, pins := e.advertised(), !e.hs.opener && e.s.Has(feature.Paths)
	theirs := n.theirs
	t := &paths.Topology{Local: paths.Host{Addresses: m.drains.load().mark(here.Addresses)}, Remote: advertised, SameHost: n.sameHost}
	if e.hs.opener {
		t.Remote.Addresses = e.dialable(advertised.Addresses)
	}
	current := !e.life.ended()
	e.mu.Unlock()
	if current {
		m.book.Learn(e.address, advertised.Addresses, t.SameHost)
	}
	if t.Local.Routes = m.nics.Routes(t); pins && t.Local.Routes != nil {
		t.Local.Addresses = slices.Clone(t.Local.Addresses)
		for i, a := range here.Addresses {
			t.Local.Addresses[i].PinnedPort = m.nics.PinnedPort(a, slices.ContainsFunc(t.Remote.Addresses, func(to paths.Address) bool {
				return t.Local.Routes[paths.Pair{Local: a.Bound, Remote: to.Address}].Pinnable
			}))
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if t.Local.Routes != nil {
		n.confined = n.confined || m.nics.NamesNICs() && t.Confinable()
		t.Forbid(n.confined)
	}
	n.topology, n.restricted = t, n.restricted || t.Local.Restricts(t.Remote.Addresses)
	if theirs != nil {
		n.applied = theirs.Serial
	}
	switch old := n.ours; {
	case old == nil:
		n.ours = &paths.Survey{Host: t.Local, Serial: 1}
		if !n.restricted && !slices.ContainsFunc(here.Addresses, func(a paths.Address) bool { return a.NIC != "" }) {
			n.implied, n.reported = 1, 1
		}
	case !slices.Equal(old.Addresses, t.Local.Addresses) || !maps.Equal(old.Routes, t.Local.Routes):
		n.ours = &paths.Survey{Host: t.Local, Serial: old.Serial + 1}
	}
}

// report returns the latest survey as the peer gets it, if it is newer than serial after. Otherwise it returns nil and after.
func (e *Endpoint) report(after uint64) (report []byte, serial uint64) {
	e.mu.Lock()
	ours, t, agreed := e.network.ours, e.network.topology, e.s.Has(feature.Paths)
	e.mu.Unlock()
	if !agreed || ours == nil || ours.Serial <= after {
		return nil, after
	}
	report, err := ours.Encode(t.Remote.Addresses)
	if err != nil {
		e.m.caution("the peer gets no path report", zap.String("peer", e.address), zap.Error(err))
	}
	return report, ours.Serial
}

// sendReport sends the peer a survey that it has not had.
func (e *Endpoint) sendReport() {
	e.mu.Lock()
	reported, over := e.network.reported, e.over() != nil
	e.mu.Unlock()
	if report, serial := e.report(reported); report != nil && !over {
		e.markReported(serial)
		e.sendDevices(&wire.Devices{Paths: report})
	}
}

func (e *Endpoint) markReported(serial uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.network.reported = max(e.network.reported, serial)
}

// hearReport takes the peer's report, unless a newer one has overtaken it.
func (e *Endpoint) hearReport(report []byte) {
	if len(report) == 0 || !e.Has(feature.Paths) {
		return
	}
	theirs, err := paths.Decode(report)
	if err != nil {
		e.m.caution("a path report is ignored", zap.String("peer", e.address), zap.Error(err))
		return
	}
	if !e.Has(feature.Roles) {
		theirs.Unrestrict()
	}
	e.mu.Lock()
	old := e.network.theirs
	fresh := old == nil || theirs.Serial > old.Serial
	if fresh {
		e.network.theirs = theirs
	}
	e.mu.Unlock()
	switch {
	case !fresh:
	case old == nil || slices.EqualFunc(old.Addresses, theirs.Addresses, func(a, b paths.Address) bool { return a.Address == b.Address }):
		e.root.Send(e.pid, &resurvey{})
	default: // new addresses lead to dials, so they are paced
		e.root.Send(e.pid, &devicesTold{})
	}
}

// handshakeReport returns the report that the peer must have before it sends on a new connection, or nil.
func (e *Endpoint) handshakeReport() (report []byte) {
	needed := false
	if e.look(func() { needed = e.network.restricted && e.s.Has(feature.Roles) }); needed {
		report, _ = e.report(0)
	}
	return report
}

// hearHandshakeReport returns once the topology includes the report, if there is one.
func (e *Endpoint) hearHandshakeReport(report []byte) {
	e.hearReport(report)
	behind := false
	if e.look(func() {
		behind = len(report) > 0 && e.network.theirs != nil && e.network.applied < e.network.theirs.Serial
	}); behind {
		e.survey()
	}
}
