package railset

import (
	"maps"
	"slices"

	"railyard/rail/paths"
)

// reports holds the two halves of the topology. Each end surveys its own addresses and routes, and sends them to the other as a path
// report with a rising serial.
//
// Invariant: applied <= theirs.Serial. Topologies and surveys are replaced, never changed, so snapshots can share them.
type reports struct {
	topology *paths.Topology // nil until the first survey
	// ours is the latest local survey, and theirs the peer's latest report. Either may be nil.
	ours, theirs *paths.Survey
	// applied is the serial of the peer's report that topology was built from.
	applied uint64
	// sent is the serial of the latest report that the peer has been sent, or does not need.
	sent uint64
	// implied is the serial of a report that would add nothing to the handshake, or 0.
	implied uint64
	// confined keeps data to the NICs that the configuration names. restricted puts a report into every handshake, because the peer
	// must know of a role or a drain before it sends. Neither is ever cleared.
	confined, restricted bool
}

// install makes t the topology. applied is the serial of the peer's report that t was built from.
func (p *reports) install(t *paths.Topology, applied uint64, namesNICs bool) {
	if t.Local.Routes != nil {
		p.confined = p.confined || namesNICs && t.Confinable()
		t.Forbid(p.confined)
	}
	before := p.topology
	p.topology, p.applied = t, applied
	p.restricted = p.restricted || t.Local.Restricts(t.Remote.Addresses)
	switch old := p.ours; {
	case old == nil:
		p.ours = &paths.Survey{Host: t.Local, Serial: 1}
		if !p.restricted && !slices.ContainsFunc(t.Local.Addresses, func(a paths.Address) bool { return a.NIC != "" }) {
			p.implied, p.sent = 1, 1
		}
	case !slices.Equal(old.Addresses, t.Local.Addresses) || !maps.Equal(old.Routes, t.Local.Routes) || !old.SameLinks(&t.Local) ||
		proxies(t) != proxies(before):
		p.ours = &paths.Survey{Host: t.Local, Serial: old.Serial + 1}
	}
}

// proxies counts the identified proxies of the peer. A report has their routes in place of others.
func proxies(t *paths.Topology) (n int) {
	for _, a := range t.Remote.Addresses {
		if a.Behind != "" {
			n++
		}
	}
	return n
}

// receive stores the peer's report, unless a newer one has overtaken it. It returns whether the report is new, and whether it lists other
// addresses than the one before.
func (p *reports) receive(theirs *paths.Survey) (fresh, moved bool) {
	old := p.theirs
	if old != nil && theirs.Serial <= old.Serial {
		return false, false
	}
	p.theirs = theirs
	sameAddress := func(a, b paths.Address) bool { return a.Address == b.Address }
	return true, old != nil && !slices.EqualFunc(old.Addresses, theirs.Addresses, sameAddress)
}

func (p *reports) markSent(serial uint64) { p.sent = max(p.sent, serial) }

// ReportInForce returns the serial of the peer's report from which the topology was built, or 0.
func (s *state) ReportInForce() uint64 { return s.reports.applied }

// behind reports whether the topology lacks the peer's latest report.
func (p *reports) behind() bool { return p.theirs != nil && p.applied < p.theirs.Serial }

// routesMatter reports whether a change of route could put data on a NIC that must not carry it.
func (p *reports) routesMatter() bool { return p.confined || p.restricted }

// encodeReport returns the latest local survey if its serial is above after. Otherwise it returns nil.
func (s *state) encodeReport(after uint64) ([]byte, error) {
	ours := s.reports.ours
	if !s.view.handshaken() || ours == nil || ours.Serial <= after {
		return nil, nil
	}
	return ours.Encode(s.reports.topology.Remote.Addresses)
}

// HandshakeReport returns the path report for an answer or a confirmation, or nil. A session's first answer always has one. Other
// handshakes have one only if the peer must know it before it sends on the new connection.
func (s *state) HandshakeReport(firstAnswer bool) ([]byte, error) {
	if firstAnswer || s.reports.restricted {
		return s.encodeReport(0)
	}
	return nil, nil
}

// ProbeReport returns the path report to send to a silent opener, or nil if the opener knows everything from the handshake.
func (s *state) ProbeReport() ([]byte, error) { return s.encodeReport(s.reports.implied) }

// sendReport sends the peer a survey that it has not had.
func (s *Set) sendReport() {
	report, err := s.encodeReport(s.reports.sent)
	switch {
	case err != nil:
		s.emit(LogError{"the peer gets no path report", err})
	case report != nil:
		s.reports.markSent(s.reports.ours.Serial)
		s.sendPaths(report)
	}
}

// decodeReport stores a report from the peer, if it is present and valid. Its results are those of reports.receive.
func (s *Set) decodeReport(report []byte) (fresh, moved bool) {
	if len(report) == 0 || !s.view.handshaken() {
		return false, false
	}
	theirs, err := paths.Decode(report)
	if err != nil {
		s.emit(LogError{"a path report is ignored", err})
		return false, false
	}
	return s.reports.receive(theirs)
}

// receiveReport takes a report that has come in a message or a probe.
func (s *Set) receiveReport(report []byte) {
	switch fresh, moved := s.decodeReport(report); {
	case moved: // new addresses lead to dials, so the peer must not be able to cause them at any rate
		s.paceNews()
	case fresh:
		s.resurvey()
	}
}

// receiveHandshakeReport takes a report that must be in force before the handshake's connection carries data.
func (s *Set) receiveHandshakeReport(report []byte) {
	s.decodeReport(report)
	if len(report) > 0 && s.reports.behind() {
		s.resurvey()
	}
}
