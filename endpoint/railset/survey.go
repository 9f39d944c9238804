package railset

import (
	"slices"

	"railyard/rail"
	"railyard/rail/paths"
)

// surveys runs one survey at a time, and numbers them from 1. A request during a survey starts another one afterwards, since the running
// one may have missed the change.
type surveys struct {
	done           uint64
	running, again bool
	// needed is the number of the survey that the step in progress has asked for, or 0.
	needed uint64
	// report is the serial of the peer's report that the running survey uses.
	report uint64

	sameHost     bool
	entry        entry
	translations paths.Translations
}

// entry is how the opener first reached the peer.
type entry struct {
	kind, address string
	// behind is the peer's own address if the entry is a proxy for it.
	behind string
}

func (v *surveys) beginStep() { v.needed = 0 }

// request reports whether a survey starts now. It would use the peer's report with the given serial.
func (v *surveys) request(report uint64) bool {
	if v.running {
		v.again, v.needed = true, v.done+2
		return false
	}
	v.running, v.needed, v.report = true, v.done+1, report
	return true
}

// finish ends the running survey, and reports whether another one is due.
func (v *surveys) finish() (again bool) {
	again = v.again
	v.done, v.running, v.again = v.done+1, false, false
	return again
}

func (v *surveys) locatePeer(sameHost bool, e entry) { v.sameHost, v.entry = sameHost, e }

// SurveyNeeded returns the number of the survey that will reflect the latest step's event, or 0 if that event needs none.
func (s *Set) SurveyNeeded() uint64 { return s.surveys.needed }

// SurveyDone reports whether the survey with that number is in force, or will never run because the endpoint is closing.
func (s *Set) SurveyDone(number uint64) bool { return s.surveys.done >= number || !s.surveys.running }

// resurvey has the topology updated. The rails follow when the result arrives. A closing endpoint still runs its first survey:
// it completes the handshake in order to say goodbye, and the peer must know its roles before it sends.
func (s *Set) resurvey() {
	first := s.opening.agreed && s.reports.ours == nil
	if !s.live() && !first {
		return
	}
	advertised, serial := s.inventory.peerHost(), uint64(0)
	if theirs := s.reports.theirs; theirs != nil {
		advertised, serial = theirs.Host, theirs.Serial
	}
	if s.surveys.request(serial) {
		s.emit(Survey{
			Advertised: advertised, Pin: !s.view.opener,
			peer: s.cfg.Peer, opener: s.view.opener, sameHost: s.surveys.sameHost, entry: s.surveys.entry,
			translations: s.surveys.translations,
		})
	}
}

func (e Resurvey) apply(s *Set) {
	for _, r := range s.rails.list {
		if slices.Contains(e.Back, r.Local) { // it need not wait for its backoff
			s.emit(Tell{r.ID, &rail.LinkHint{Up: true}})
		}
	}
	s.resurvey()
}

func (e Surveyed) apply(s *Set) {
	again := s.surveys.finish()
	if t := e.Topology; t != nil {
		s.reports.install(t, s.surveys.report, s.cfg.NamesNICs)
		s.updateCutOff()
		for _, r := range s.rails.list {
			r.setPolicy(s.policyOf(r.Path))
			if s.view.opener {
				r.updateDial(t.Dial(r.Path))
			}
		}
	}
	s.reconcile()
	if again {
		s.resurvey()
	}
}

// Topology returns the topology without the local routes. local are the node's addresses, with their drains marked. aliases returns the
// other addresses that the node knows for the peer at an address, and isLocal reports whether this host has an address.
func (v Survey) Topology(local []paths.Address, aliases func(address string) []string, isLocal func(address string) bool) *paths.Topology {
	t := &paths.Topology{Local: paths.Host{Addresses: local}, Remote: v.Advertised, SameHost: v.sameHost}
	t.Remote.Addresses = slices.Clone(t.Remote.Addresses)
	for i := range t.Remote.Addresses {
		a := &t.Remote.Addresses[i]
		// An address that both hosts have leads back here, like that of each host's link to its own service processor.
		a.Secondary = a.Secondary || !v.sameHost && paths.Routed(a.Address) && isLocal(a.Address)
		v.translations.Mark(a)
	}
	if v.opener {
		t.Remote.Addresses = v.dialable(t.Remote.Addresses, slices.Concat(aliases(v.peer), aliases(v.entry.address)))
	}
	return t
}

// dialable returns the addresses that the opener may dial. The proxy through which it has reached the peer takes the place of the address
// behind it, and other proxies stand in for theirs. Any other address that the peer does not list is a last resort.
func (v Survey) dialable(listed []paths.Address, given []string) []paths.Address {
	list := slices.DeleteFunc(listed, func(a paths.Address) bool { return a.DialOnly })
	index := func(address string) int {
		return slices.IndexFunc(list, func(a paths.Address) bool { return a.Address == address })
	}
	first := v.entry
	for _, address := range given {
		behind, identified := v.translations.Behind(address)
		switch i := index(behind); {
		case index(address) >= 0 || address == first.address:
		case i >= 0 && identified:
			list = append(list, proxyFor(list[i], address))
		default:
			list = append(list, paths.Address{Kind: first.kind, Address: address, Secondary: true, Unlisted: !identified})
		}
	}
	others := []string{first.address, v.peer}
	if i := index(first.behind); i >= 0 && index(first.address) < 0 {
		list[i] = proxyFor(list[i], first.address)
		list[i].Secondary, others = false, []string{first.behind, v.peer}
	}
	if i := index(first.address); i >= 0 {
		list[i].Kind = first.kind // the handshake has proved that this transport works
	}
	for _, address := range others {
		if index(address) < 0 {
			list = append(list, paths.Address{Kind: first.kind, Address: address, Secondary: true})
		}
	}
	return list
}

// proxyFor returns a proxy as a further address on the NIC of a, which is behind it. It forwards no other port.
func proxyFor(a paths.Address, proxy string) paths.Address {
	a.Behind, a.Address, a.Bound, a.PinnedPort, a.Secondary = a.Address, proxy, "", 0, true
	return a
}
