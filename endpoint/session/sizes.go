package session

import "slices"

// Sizes is how much a session keeps at a moment, for metrics and for tests of its bounds. All but Names, Remote and Exposed
// are 0 when nothing is under way.
type Sizes struct {
	Ops, Bodies, Owed, Cancels, Verdicts, Forget, Pending, Held, Parting, Forgetting int
	Holds, Assemblies, Tombs, Tracked, Serving, Refusals                             int
	// Unsettled is the generations that are fenced and not forgotten.
	Unsettled int
	// Assembling is the bytes of large messages that are being put together.
	Assembling uint64
	// Stashed is the bytes of messages that arrived before their turn. It never exceeds the peer's InFlight.
	Stashed, InFlight uint64
	// Asks is the questions for remote keys that are open, at either end; Places those that cards have not completed, or that
	// may still land.
	Asks, Places int
	// Remote and Exposed are the peer's regions of which we know, and ours of which we have told.
	Remote, Exposed int
	// Names is how many names of the peer's are kept.
	Names int
}

// Sizes counts what is kept now.
func (s *Session) Sizes() Sizes {
	z := Sizes{
		Ops: s.origin.ops.len(), Bodies: len(s.bodies), Owed: len(s.origin.owed), Cancels: len(s.origin.cancels),
		Verdicts: len(s.target.verdicts), Forget: len(s.origin.forget), Holds: len(s.recv.holds), Assemblies: len(s.recv.assemblies),
		Tombs: len(s.target.tombs), Parting: len(s.origin.parting), Forgetting: s.origin.forgetting, Tracked: len(s.target.tracked),
		Serving: len(s.target.serving), Assembling: s.recv.assembling,
		Names: len(s.recv.peerNames.byString),
	}
	z.Stashed, z.InFlight = s.recv.stashed, s.send.flight
	for _, c := range s.send.channels {
		for _, seg := range slices.Concat(c.again.all(), c.waiting.all()) {
			z.Pending += seg.count
		}
	}
	for _, h := range s.recv.holds {
		z.Held += len(h.queue)
	}
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			z.Refusals += len(g.acks.refusals)
			if g.fenced {
				z.Unsettled++
			}
			if c := g.card; c != nil {
				z.Asks += len(c.asks) + c.pending
				z.Places += c.places.len() + len(c.strays)
				z.Remote += len(c.maps)
				z.Exposed += len(c.exposed)
			}
		}
	}
	return z
}
