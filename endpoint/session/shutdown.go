package session

import (
	"time"

	"railyard/rma"
	"railyard/wire"
)

// shutdown tracks the orderly end of a session (rule 9). The owner calls Leave, waits until Open returns false, and calls SayGoodbye.
//
// Invariant: goodbye implies leaving. No flag is ever cleared.
type shutdown struct {
	leaving  bool // new messages and operations are refused
	goodbye  bool // a Goodbye is sent on every lane, including those that join later
	peerLeft bool // the peer's Goodbye has arrived
}

func (d *shutdown) leave() { d.leaving = true }

func (d *shutdown) sayGoodbye() { d.leaving, d.goodbye = true, true }

// notePeerLeft records the peer's Goodbye and reports whether it is the first. One arrives on every lane.
func (d *shutdown) notePeerLeft() (first bool) {
	first, d.peerLeft = !d.peerLeft, true
	return first
}

// Leave makes the session refuse new messages and operations, and leave the peer's new gets unanswered. Those in flight continue.
func (s *Session) Leave() {
	s.shutdown.leave()
	s.ops.dropCanceledGets()
}

// SayGoodbye tells the peer on every lane that we will send nothing more, and how many of its frames we have applied.
func (s *Session) SayGoodbye(now time.Duration) {
	s.now = now
	s.shutdown.sayGoodbye()
	s.lanes.broadcast(control{goodbye: true})
}

// SaidGoodbye reports whether our Goodbye has been written in full on at least one live connection.
func (s *Session) SaidGoodbye() bool {
	for g := range s.lanes.live() {
		if g.ctl.goodbyeSent && g.tx.flushed() {
			return true
		}
	}
	return false
}

// appendGoodbye encodes a Goodbye with the counts of all live generations. Their last Acks may be lost when the connections close.
func (t *laneSet) appendGoodbye(b []byte) []byte {
	var f wire.Goodbye
	for g := range t.live() {
		if len(f.Marks) < wire.MaxMarks {
			f.Marks = append(f.Marks, wire.Mark{Rail: g.lane.ID, Generation: g.ID, Frame: g.acks.countBeforeRefusals()})
		}
	}
	return f.Append(b)
}

// handleGoodbye treats the counts in the peer's Goodbye as acknowledgements, and tells the owner that the peer has left.
func (t *laneSet) handleGoodbye(f wire.Goodbye) error {
	for _, m := range f.Marks {
		l := t.find(m.Rail)
		if l == nil {
			continue
		}
		if g := l.Find(m.Generation); g != nil && m.Frame <= g.ackable() {
			if err := g.advance(m.Frame); err != nil {
				return err
			}
		}
	}
	if t.s.shutdown.notePeerLeft() {
		t.s.fx.add(Effect{Kind: PeerLeft, Err: rma.ErrEndpointDown})
	}
	return nil
}
