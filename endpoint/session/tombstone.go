package session

import "railyard/wire"

// tombstones is the target's side of cancellation (rule 14). A tombstone makes readers discard the chunks of a canceled put, which may
// still be on their way on any lane. The Verdict promises the peer that nothing more is stored, so it waits for the reads in progress.
// The tombstone of a get refuses a request that its Cancel has overtaken.
//
// Invariant: there are at most Config.PeerMaxOpen. Each stays until every generation that carried its put has passed or given up its last
// frame.
type tombstones struct {
	s    *Session
	puts map[wire.OpID]*tombstone
}

type tombstone struct {
	marks      []wire.Mark // the put's last frame on each generation
	reads      int         // reads in progress that may write to the put's memory
	verdictDue bool        // a Verdict is sent when reads reaches 0
}

func (t *tombstones) empty() bool { return len(t.puts) == 0 }

func (t *tombstones) has(id wire.OpID) bool { return t.puts[id] != nil }

// handleCancel processes a Cancel that has arrived on from. The peer repeats it on every lane until it has the Verdict.
func (t *tombstones) handleCancel(from *Generation, f wire.Cancel) error {
	s := t.s
	s.gets.cancel(f.Op)
	if !s.notices.cancel(f.Op) {
		from.sendControl(verdictOn(f.Op, wire.CodeOK))
		return nil
	}
	tomb := t.puts[f.Op]
	if tomb == nil {
		tomb = &tombstone{marks: f.Marks}
		for g := range s.lanes.generations() {
			if g != from && g.rx.delayVerdict(f.Op) { // from's reader is parsing this frame, so it is not writing
				tomb.reads++
			}
		}
		if t.obsolete(tomb) { // typically a late repetition, which must not count against the limit
			t.sendVerdict(f.Op, tomb)
			return nil
		}
		if len(t.puts) >= s.cfg.PeerMaxOpen {
			return protocolError("more than %d canceled operations", s.cfg.PeerMaxOpen)
		}
		t.puts[f.Op] = tomb
	}
	tomb.verdictDue = true
	if tomb.reads == 0 {
		t.sendVerdict(f.Op, tomb)
	}
	return nil
}

// readEnded records the end of one read that the put's Verdict waits for.
func (t *tombstones) readEnded(id wire.OpID) {
	tomb := t.puts[id]
	if tomb == nil {
		return
	}
	tomb.reads--
	if tomb.reads == 0 && tomb.verdictDue {
		t.sendVerdict(id, tomb)
	}
}

func (t *tombstones) sendVerdict(id wire.OpID, tomb *tombstone) {
	tomb.verdictDue = false
	t.s.lanes.broadcast(verdictOn(id, wire.CodeCanceled))
	if t.obsolete(tomb) {
		delete(t.puts, id)
	}
}

// obsolete reports whether no chunk of the put can be stored any more, even without its tombstone.
func (t *tombstones) obsolete(tomb *tombstone) bool {
	if tomb.reads > 0 {
		return false
	}
	for _, m := range tomb.marks {
		l := t.s.lanes.find(m.Rail)
		if l == nil {
			continue
		}
		g := l.Find(m.Generation)
		if g == nil && l.mayAttach(m.Generation) { // its dialer has started sending before our end of the handshake is complete
			return false
		}
		if g != nil && !g.life.quiet() && max(g.acks.applied, g.acks.recalled) < m.Frame {
			return false
		}
	}
	return true
}

// sweep drops the obsolete tombstones.
func (t *tombstones) sweep() {
	if t.empty() { // the usual case, and starting a map iteration is not free
		return
	}
	for id, tomb := range t.puts {
		if !tomb.verdictDue && t.obsolete(tomb) {
			delete(t.puts, id)
		}
	}
}
