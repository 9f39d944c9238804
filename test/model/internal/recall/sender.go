package recall

// send begins a chunk on a lane.
func (m *moves) send(l uint8) {
	n := &m.s.n[m.p]
	if tx := &n.tx[l]; !m.mayWrite(l) || tx.sent == frames || tx.open && !m.is("sends-while-open") {
		return
	}
	if u, ok := n.nextPut(); ok {
		m.try("sends a chunk", l, func(s *state, n *node) {
			tx := &n.tx[l]
			tx.sent++
			tx.log[tx.sent], n.put[u] = u+1, inFlight
			s.write(m.p, l, frame{kind: chunk, put: u})
		})
	}
}

// sendPromptly sends a put on a lane that is never late, and takes its Ack.
func (m *moves) sendPromptly() {
	u, ok := m.s.n[m.p].nextPut()
	if !ok {
		return
	}
	m.try("completes a put", lanes, func(s *state, n *node) {
		n.put[u] = failed
		if !s.n[1-m.p].revoked {
			s.notify(1-m.p, u)
			n.put[u] = succeeded
		}
	})
}

func (n *node) nextPut() (uint8, bool) {
	for u, state := range n.put {
		if state == unsent {
			return uint8(u), true
		}
	}
	return 0, false
}

// recall asks for a lane's frames back, or takes an answer from another lane.
func (m *moves) recall(l uint8) {
	n := &m.s.n[m.p]
	tx := &n.tx[l]
	if n.phase[l] == up && !tx.open && tx.sent > max(tx.acked, tx.recalled) && n.recalls < m.recalls {
		m.try("recalls", l, func(_ *state, n *node) {
			tx := &n.tx[l]
			n.recalls++
			tx.serial++
			tx.last[tx.serial], tx.open = tx.sent, true
		})
	}
	for _, f := range m.s.n[1-m.p].rx[l].answers {
		if f.kind == answer && tx.open {
			m.try("gets an answer on another lane", l, func(_ *state, n *node) { m.takeBack(n, l, f) })
		}
	}
}

// takeBack processes an answer.
func (w *world) takeBack(n *node, l uint8, f frame) {
	tx := &n.tx[l]
	if !tx.open || f.serial != tx.serial && !w.is("any-answer-counts") || n.phase[l] != up && w.is("fenced-ignores-answer") {
		return
	}
	if w.is("answer-without-refusals") {
		f.refused = 0
	}
	tx.open = false
	if !f.granted {
		return
	}
	for i := max(tx.acked, tx.recalled) + 1; i <= tx.sent; i++ {
		switch put := tx.log[i]; {
		case i <= f.count:
			n.confirm(l, i, f.refused)
		case w.is("recalled-frames-keep-work"):
			n.reroute(l, i)
			tx.log[i] = put
		case !w.rdma || w.is("rdma-write-moves-at-once"):
			n.reroute(l, i)
		}
	}
	if !w.is("recalled-frames-keep-work") {
		tx.recalled = tx.sent
	}
}

// advance processes a count from an Ack, a Retired or a Goodbye.
func (n *node) advance(l, count, refused uint8) {
	tx := &n.tx[l]
	for tx.acked < count {
		tx.acked++
		if tx.acked <= tx.recalled {
			n.reroute(l, tx.acked) // an RDMA write, which has now landed
		} else {
			n.confirm(l, tx.acked, refused)
		}
	}
	tx.open = tx.open && tx.acked < tx.last[tx.serial]
}

// take removes a frame's work, and returns the state of its put if that is waiting for the frame.
func (n *node) take(l, i uint8) *uint8 {
	u := n.tx[l].log[i]
	n.tx[l].log[i] = 0
	if u == 0 || n.put[u-1] != inFlight {
		return nil
	}
	return &n.put[u-1]
}

func (n *node) confirm(l, i, refused uint8) {
	if put := n.take(l, i); put != nil {
		*put = succeeded
		if refused&(1<<i) != 0 {
			*put = failed
		}
	}
}

func (n *node) reroute(l, i uint8) {
	if put := n.take(l, i); put != nil {
		*put = unsent
	}
}

// lastFrames returns the number of a put's last frame on each lane, or 0.
func (n *node) lastFrames(u uint8) (last [lanes]uint8) {
	for l := range n.tx {
		for i, put := range n.tx[l].log {
			if put == u+1 {
				last[l] = uint8(i)
			}
		}
	}
	return last
}

// cancelPut takes the next step of canceling put 0 (rule 14).
func (m *moves) cancelPut() {
	n, peer := &m.s.n[m.p], &m.s.n[1-m.p]
	switch {
	case !m.cancel:
	case n.cancel == 0 && (n.put[0] == inFlight || n.put[0] == unsent):
		m.try("cancels", lanes, func(_ *state, n *node) { n.put[0], n.cancel, n.marks = canceling, cancelSent, n.lastFrames(0) })
	case n.cancel == cancelSent:
		m.try("has its Cancel answered", lanes, func(s *state, n *node) {
			n.cancel, s.n[1-m.p].tombstone = verdictSent, !peer.notified[0]
		})
	case n.cancel == verdictSent:
		m.try("gets the Verdict", lanes, func(_ *state, n *node) {
			n.cancel, n.put[0] = verdictKnown, failed
			if peer.notified[0] {
				n.put[0] = succeeded
			}
		})
	}
}

// leave lets the receiver revoke its region or say goodbye, and the sender end the session.
func (m *moves) leave() {
	n, peer := &m.s.n[m.p], &m.s.n[1-m.p]
	if m.revoke && m.p == 1 && !n.revoked {
		m.try("revokes", lanes, func(_ *state, n *node) { n.revoked = true })
	}
	if m.goodbye && m.p == 1 && !n.leaving {
		m.try("says goodbye", lanes, func(_ *state, n *node) {
			n.leaving = true
			for l := range n.rx {
				count := m.effective(&n.rx[l], "goodbye-counts-discarded")
				for n.rx[l].refused&(2<<count-1) != 0 { // a Goodbye has no refusals
					count--
				}
				n.goodbye[l] = count
			}
		})
	}
	if peer.leaving && !done(m.s) {
		m.try("gets the Goodbye", lanes, func(_ *state, n *node) {
			for l, count := range peer.goodbye {
				n.advance(uint8(l), count, 0)
			}
			for u, state := range n.put {
				switch state {
				case unsent: // as for a message: it is certain not to be delivered
					n.put[u] = failed
				case inFlight:
					n.put[u] = unknown
				}
			}
		})
	}
}
