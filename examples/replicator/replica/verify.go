package replica

import "slices"

// audit is a peer's part in the latest verification.
type audit struct {
	running  bool
	complete bool // every extent was compared
	repaired int  // extents
}

func (p *primary) verifying() bool {
	return slices.ContainsFunc(p.peers, func(x *peer) bool { return x.audit.running })
}

// verify compares the whole image with that of each peer that is up to date, unless that is in progress.
func (p *primary) verify() {
	if p.verifying() {
		return
	}
	p.verifications++
	p.repaired = 0
	p.m.retryFlaws()
	for _, x := range p.peers {
		if x.audit = (audit{running: x.current(), complete: x.current()}); !x.audit.running {
			continue
		}
		for e := range p.m.set.Size / p.m.set.Extent {
			x.jobs = append(x.jobs, job{extent: e, check: true})
		}
		x.total = len(x.jobs)
		x.pump()
	}
}

// endAudit notices that the peer has taken the last comparison and the last repair. It reports differences before it acknowledges.
func (x *peer) endAudit() {
	if len(x.jobs)+len(x.repairs) == 0 && !x.reading && x.content == nil && x.taken >= x.lastCopy {
		x.audit.running = false
	}
}
