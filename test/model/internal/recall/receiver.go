package recall

// read takes the next step of a lane's reader.
func (m *moves) read(l uint8) {
	n := &m.s.n[m.p]
	switch r := &n.rx[l]; {
	case r.step == reading:
		m.try("ends a read", l, func(_ *state, n *node) {
			r := &n.rx[l]
			r.step, r.put, r.stores = between, 0, false
			r.applied++
		})
	case n.phase[l] >= quiet || m.s.silent[l]:
	case r.step == landing:
		m.try("reads the rest of a chunk", l, func(s *state, n *node) { m.finishChunk(s, n, &n.rx[l]) })
	case r.queued > 0:
		m.try("reads a frame", l, func(s *state, n *node) { m.readFrame(s, n, l) })
	}
}

func (m *moves) readFrame(s *state, n *node, l uint8) {
	r := &n.rx[l]
	f := r.in[0]
	copy(r.in[:], r.in[1:])
	r.in[capacity-1] = frame{}
	r.queued--
	switch f.kind {
	case chunk:
		r.step, r.put, r.stores = landing, f.put, !m.discarding(r) || m.rdma
		m.store(s, n, r)
	case ack:
		n.advance(l, f.count, f.refused)
	case answer:
		m.takeBack(n, l, f)
	}
}

func (w *world) discarding(r *receiver) bool {
	return r.applied < r.recalled && !w.is("recalled-frames-apply")
}

// store writes a part of the current chunk, if it still has a destination.
func (m *moves) store(s *state, n *node, r *receiver) {
	result := s.n[1-m.p].put[r.put]
	if r.stores && !n.revoked && !n.tombstone && (result == succeeded || result == failed) {
		s.fault = "a put writes after it has ended"
	}
}

func (m *moves) finishChunk(s *state, n *node, r *receiver) {
	m.store(s, n, r)
	r.step = reading
	switch {
	case m.discarding(r), n.tombstone:
	case n.revoked:
		r.refused |= 1 << (r.applied + 1)
	default:
		s.notify(m.p, r.put)
	}
}

// notify delivers the notification of the peer's put at node p.
func (s *state) notify(p, u uint8) {
	if s.n[p].notified[u] {
		s.fault = "a notification is delivered twice"
	}
	s.n[p].notified[u] = true
}

// decide grants or declines any Recall that was ever sent. On a lane that stays silent, nothing is arriving.
func (m *moves) decide(l uint8) {
	n, tx := &m.s.n[m.p], &m.s.n[1-m.p].tx[l]
	r := &n.rx[l]
	for serial := uint8(1); serial <= tx.serial && n.phase[l] == up; serial++ {
		if serial == r.decided && !m.is("repeated-recall-decided-again") || serial < r.decided && !m.is("older-recall-decided-again") {
			continue
		}
		last := tx.last[serial]
		if r.step != reading || last <= r.applied || m.is("answer-during-read") {
			m.try("grants a Recall", l, func(_ *state, n *node) {
				m.giveUp(&n.rx[l], last)
				m.announce(&n.rx[l], serial, true)
			})
		}
		if !m.silence {
			m.try("declines a Recall", l, func(_ *state, n *node) { m.announce(&n.rx[l], serial, false) })
		}
	}
}

// reply writes an answer or an Ack on the lane itself.
func (m *moves) reply(l uint8) {
	r := &m.s.n[m.p].rx[l]
	if !m.mayWrite(l) {
		return
	}
	if r.answerDue {
		m.try("answers on the lane itself", l, func(s *state, n *node) {
			n.rx[l].answerDue = false
			s.write(m.p, l, r.answer())
		})
	}
	if r.acked < r.applied && (!r.answerDue || m.is("ack-overtakes-answer")) {
		m.try("acknowledges", l, func(s *state, n *node) {
			n.rx[l].acked = r.applied
			s.write(m.p, l, frame{kind: ack, count: r.applied, refused: r.refused})
		})
	}
}

func (r *receiver) answer() frame {
	if !r.granted {
		return frame{kind: answer, serial: r.decided}
	}
	return frame{kind: answer, serial: r.decided, granted: true, count: r.kept, refused: r.refused & (2<<r.kept - 1)}
}

func (w *world) giveUp(r *receiver, last uint8) {
	if last > r.applied && !w.rdma && !w.is("half-landed-goes-on") {
		r.stores = false
	}
	r.kept, r.recalled = min(r.applied, last), last
}

// announce sends a decision on all lanes.
func (w *world) announce(r *receiver, serial uint8, granted bool) {
	r.decided, r.granted, r.answerDue = serial, granted, true
	if !w.is("answer-only-on-its-lane") {
		r.answers[serial] = r.answer()
	}
}

// effective returns the count for a frame that may overtake the answer, unless the given mutation is active.
func (w *world) effective(r *receiver, mutation string) uint8 {
	if r.applied <= r.recalled && !w.is(mutation) || r.recalled > 0 && w.is("retired-always-kept") {
		return r.kept
	}
	return r.applied
}

// sweep drops a tombstone once no chunk of its put can be stored.
func (w *world) sweep(s *state) {
	target, needed := &s.n[1], false
	for l, mark := range s.n[0].marks {
		passed := target.rx[l].applied
		if !w.is("tombstone-outlives-answer") {
			passed = max(passed, target.rx[l].recalled)
		}
		needed = needed || passed < mark && target.phase[l] < quiet
	}
	target.tombstone = target.tombstone && needed
}
