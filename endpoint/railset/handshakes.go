package railset

import (
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// This file takes what handshakes reveal about the peer.

func (e HelloReceived) apply(s *Set) {
	s.opening.agree(s.now)
	s.surveys.locatePeer(e.SameHost, entry{})
	s.inventory.helloReceived(e.Hello.GetDevices())
	if e.Hello.GetFirst() {
		s.reports.markSent(1) // the answer carries it; later reports are also sent as messages, in case the answer is lost
	}
	var advertised []string
	for _, d := range e.Hello.GetDevices() {
		advertised = append(advertised, d.GetAddress())
	}
	if s.surveys.translations.NoteSource(e.Hello.GetLocal(), e.From, advertised) || e.Hello.GetFirst() {
		s.resurvey()
	}
}

func (e AnswerReceived) apply(s *Set) {
	first := !s.opening.agreed
	s.opening.agree(s.now)
	if r := s.rails.find(wire.RailID(e.Hello.GetRail())); r != nil && s.surveys.entry.address == "" {
		s.enter(r, e.Answer.GetDevice(), e.SameHost)
	}
	news := s.inventory.receive(&wire.Devices{Serial: e.Answer.GetSerial(), Devices: e.Answer.GetDevices()}, true)
	if first {
		s.inventory.dropNews() // the first survey covers it, without pacing
	} else if news {
		s.paceNews()
	}
	if first || e.Hello.GetFirst() {
		s.decodeReport(e.Answer.GetPaths())
		s.resurvey()
	} else {
		s.receiveHandshakeReport(e.Answer.GetPaths())
	}
}

// enter records how the session's first rail has reached the peer. advertised is the peer's name for the address that answered.
func (s *Set) enter(r *Rail, advertised string, sameHost bool) {
	e := entry{kind: r.Dial.Kind, address: r.Remote}
	if r.Remote == advertised || r.Dial.To == paths.Zoned(r.Local, advertised) {
		r.nameRemote(advertised)
	} else {
		e.behind = advertised
	}
	s.surveys.locatePeer(sameHost, e)
}

func (e ConfirmReceived) apply(s *Set) { s.receiveHandshakeReport(e.Report) }

func (e ProbeReceived) apply(s *Set) {
	if len(e.Report) == 0 { // the peer checks its paths, which may have added to the ARP cache
		s.resurvey()
		return
	}
	for _, r := range s.rails.list { // a report comes this way only while all rails are silent at the peer
		s.emit(Tell{r.ID, &rail.PeerHearsNothing{}})
	}
	s.receiveReport(e.Report)
}
