package railset

import (
	"fmt"

	"railyard/rail"
	"railyard/rail/paths"
	"railyard/supervision"
	"railyard/wire"
)

// proof is what is known about the RDMA packets of a rail. Its handshake uses TCP, so a connection is proven only once a heartbeat has
// been answered. After a connection that ends unproven the rail is held: it dials again only when the path manager has probed its path.
// Otherwise each new connection would attract data, and hide an outage.
type proof struct {
	// proven is the latest generation that is known to have been proven.
	proven wire.Generation
	// hold is why the rail is held, or nil.
	hold error
}

// observeProofs reports whether the view shows a connection that is newly proven.
func (s *Set) observeProofs() (news bool) {
	for _, r := range s.rails.list {
		if l := s.view.lane(r.ID); r.policy.RDMA && l.generation > r.proof.proven && !l.unproven {
			r.proof = proof{proven: l.generation}
			news = news || l.connected
		}
	}
	return news
}

func (p *proof) broke(e *rail.Broke) {
	class := e.Failure.Class
	if e.Carried && e.Generation > p.proven && (class == supervision.Path || class == supervision.Transient) {
		p.hold = fmt.Errorf("TCP connects, but no RDMA packet has passed: %w", e.Failure.Err)
	}
}

// probed ends the hold, unless the probe has confirmed it. After any other failure, the rail's own dials report the cause.
func (p *proof) probed(result paths.Result) {
	if result != paths.Blocked {
		p.hold = nil
	}
}

// Hold returns why the rail must not dial now, or nil.
func (r *Rail) Hold() error {
	if r.outOfService() || r.history.givenUp {
		return nil
	}
	return r.proof.hold
}
