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

// verify compares the image with that of each peer that is up to date, unless that is in progress. It skips the extents that are holes
// on both sides.
func (p *primary) verify() {
	if p.verifying() {
		return
	}
	m := p.m
	p.verifications++
	p.repaired = 0
	m.retryFlaws()
	for _, x := range p.peers {
		if x.audit = (audit{running: x.current(), complete: x.current()}); !x.audit.running {
			continue
		}
		x.work = worklist{awaited: [2]bool{true, true}}
		m.emit(ListData{m.ticket(), x.id()})
		x.put(Item{Kind: ListItem}, nil)
		x.total = x.work.left()
		x.pump()
	}
}

// stopVerifying drops the comparisons that have not begun.
func (p *primary) stopVerifying() {
	for _, x := range p.peers {
		if x.audit.running {
			x.audit.complete, x.work = false, worklist{awaited: x.work.awaited}
		}
	}
}

// endAudit notices that the peer has taken the last comparison and the last repair. It reports differences before it acknowledges.
func (x *peer) endAudit() {
	if x.audit.running && !x.audit.complete && !x.work.pending() {
		x.work = worklist{} // it was stopped before the lists arrived
	}
	allSent := !x.work.pending() && x.work.left()+len(x.repairs) == 0 && !x.reading && x.content == nil
	if allSent && x.taken >= x.sent[0] && !x.comparing() {
		x.audit.running = false
	}
}
