package railset

import (
	"slices"
	"time"

	"railyard/rail/paths"
	"railyard/wire"
)

// inventory holds the lists that the two ends send each other after the handshake. The opener lists its rails, so that the acceptor can
// remove the others. The acceptor lists its NICs in each answer. Each list replaces the one with a lower serial.
type inventory struct {
	// peerNICs is the peer's latest list of NICs.
	peerNICs []*wire.Device
	// received is the serial of the peer's latest list. news is that list until the set acts on it.
	received uint64
	news     *wire.Devices
	// peerRails is the opener's list of rails that the acceptor has last acted on.
	peerRails *wire.Devices
	// pace and due delay acting on the peer's news.
	pace pace
	due  alarm

	// railSerial counts the changes of the rails since the first removal, and railsSent is the serial that the peer has.
	railSerial, railsSent uint64
}

// ListSerial returns the serial of the opener's latest list of rails.
func (s *state) ListSerial() uint64 { return s.inventory.received }

// peerHost describes a peer that has sent no path report.
func (v *inventory) peerHost() (h paths.Host) {
	for _, d := range v.peerNICs {
		h.Addresses = append(h.Addresses, paths.Address{Kind: d.GetKind(), Address: d.GetAddress()})
	}
	return h
}

func (v *inventory) helloReceived(peerNICs []*wire.Device) { v.peerNICs = peerNICs }

// receive stores the peer's list if it is newer. It reports whether there is news where there was none.
func (v *inventory) receive(list *wire.Devices, opener bool) bool {
	if list.GetSerial() <= v.received && v.peerNICs != nil {
		return false
	}
	waiting := v.news != nil
	v.received, v.news = list.GetSerial(), list
	if opener {
		v.peerNICs = list.GetDevices()
	}
	return !waiting
}

func (v *inventory) dropNews() { v.news = nil }

// schedule reports whether the set may act on the peer's news now, and otherwise sets the alarm. urgent forgets earlier changes.
func (v *inventory) schedule(now time.Duration, urgent bool) bool {
	if urgent {
		v.pace.forgive()
	}
	v.due = alarm(now + v.pace.wait(now))
	return v.expire(now)
}

// expire reports whether the time to act on the peer's news has come.
func (v *inventory) expire(now time.Duration) bool {
	if !v.due.expire(now) {
		return false
	}
	v.pace.record(now)
	return true
}

// takeRails returns the opener's new list of rails, or nil. The opener has applied a list of NICs on arrival, and gets nil.
func (v *inventory) takeRails(opener bool) *wire.Devices {
	list := v.news
	v.news = nil
	if list == nil || opener {
		return nil
	}
	v.peerRails = list
	return list
}

// removedSince reports whether a list of rails with a higher serial lacks a rail.
func (v *inventory) removedSince(serial uint64, id wire.RailID) bool {
	return v.peerRails.GetSerial() > serial && !slices.Contains(v.peerRails.GetRails(), uint32(id))
}

func (v *inventory) railRemoved() { v.railSerial++ }

// railAdded outdates the peer's list. A peer that has none keeps every rail that it accepts, and needs none.
func (v *inventory) railAdded() {
	if v.railSerial > 0 {
		v.railSerial++
	}
}

// unsentRails returns the list of rails if the peer lacks it, and counts it as sent.
func (v *inventory) unsentRails(rails []*Rail) *wire.Devices {
	if v.railSerial <= v.railsSent {
		return nil
	}
	v.railsSent = v.railSerial
	list := &wire.Devices{Serial: v.railSerial}
	for _, r := range rails {
		list.Rails = append(list.Rails, uint32(r.ID))
	}
	return list
}

// informPeer sends the peer the lists and the report that it has not had.
func (s *Set) informPeer() {
	if !s.live() {
		return
	}
	if s.view.opener {
		if list := s.inventory.unsentRails(s.rails.list); list != nil {
			s.emit(Send{list})
		}
	}
	s.sendReport()
}

func (s *Set) sendPaths(report []byte) { s.emit(Send{&wire.Devices{Paths: report}}) }

func (e MessageReceived) apply(s *Set) {
	switch m := e.Message; {
	case m.GetVacated() != 0:
		s.vacated.receive(m)
	case m.GetRedial() != nil:
		s.receiveRedial(m.GetRedial())
	case len(m.GetPaths()) > 0:
		s.receiveReport(m.GetPaths())
	case s.inventory.receive(m, s.view.opener):
		s.paceNews()
	}
}

// paceNews acts on the peer's news as soon as the pace allows. In an outage the news may be the only way to the peer, so it is urgent.
func (s *Set) paceNews() {
	if s.inventory.schedule(s.now, s.view.unheard()) {
		s.takeNews()
	}
}

// takeNews acts on the peer's latest list or report.
func (s *Set) takeNews() {
	if list := s.inventory.takeRails(s.view.opener); list != nil {
		for _, r := range s.rails.list {
			r.setListed(slices.Contains(list.GetRails(), uint32(r.ID)))
		}
	}
	s.resurvey()
}
