package recall

import "railyard/test/model/explore"

// Sizes of the model.
const (
	lanes    = 2
	puts     = 2 // of one node
	frames   = 2 // counted frames on one lane
	recalls  = 3 // by one node
	capacity = 2 // frames of any kind in flight on one lane
)

// The states of a put at its sender.
const (
	absent uint8 = iota
	unsent
	inFlight
	canceling
	succeeded
	failed  // refused, canceled or never sent, so it has no notification
	unknown // its session has ended
)

// The phases of one end of a lane.
const (
	up     uint8 = iota
	fenced       // it writes nothing more, but its last read may bring anything that has arrived
	quiet
	settled
)

// The kinds of frames.
const (
	chunk uint8 = iota + 1
	ack
	answer
)

// The steps of reading a chunk.
const (
	between uint8 = iota
	landing       // a part of the payload is stored
	reading       // all of it is, but the read has not ended
)

// The steps of canceling put 0.
const (
	cancelSent uint8 = iota + 1
	verdictSent
	verdictKnown
)

type frame struct {
	kind, put, serial, count uint8
	granted                  bool
	refused                  uint8 // a bit for each frame
}

// sender is the sending half of one end of a lane. Frames are numbered from 1.
type sender struct {
	log         [frames + 1]uint8 // 1 + the frame's put; 0: its work has ended or moved
	recalled    uint8             // frames up to this one were answered for
	sent, acked uint8
	serial      uint8
	last        [recalls + 1]uint8 // by serial
	open        bool
}

// receiver is the receiving half.
type receiver struct {
	in             [capacity]frame
	queued         uint8
	step, put      uint8
	stores         bool // the chunk being read has a destination
	applied, acked uint8
	kept, recalled uint8
	refused        uint8
	answerDue      bool  // on this lane
	decided        uint8 // the serial of the latest decision
	granted        bool
	answers        [recalls + 1]frame // by serial; those that were sent on other lanes
}

type node struct {
	tx    [lanes]sender
	rx    [lanes]receiver
	phase [lanes]uint8

	put     [puts]uint8
	recalls uint8
	cancel  uint8
	marks   [lanes]uint8

	notified  [puts]bool // of the peer's puts
	revoked   bool
	tombstone bool // of the peer's put 0
	leaving   bool
	goodbye   [lanes]uint8
}

type state struct {
	n      [2]node
	silent [lanes]bool
	fault  string
}

// setting is what may happen in one walk.
type setting struct {
	name    string
	puts    [2]uint8 // of each node
	recalls uint8    // by each node
	lanes   uint8    // that carry chunks; there is always one more, which is prompt
	retires uint8    // so many lanes may be retired

	cancel, revoke, goodbye, rdma, silence bool
}

// The indices of settings.
const (
	withTwoPuts = iota
	withTwoLanes
	withBothWays
	withCancel
	withGoodbye
	withRDMA
	withSilence
)

var settings = []setting{
	withTwoPuts:  {name: "two recalls of a lane that may be retired", puts: [2]uint8{2, 0}, recalls: 2, lanes: 1, retires: 1, revoke: true},
	withTwoLanes: {name: "a second late lane", puts: [2]uint8{1, 0}, recalls: 2, lanes: 2, retires: 1},
	withBothWays: {name: "recalls in both directions", puts: [2]uint8{1, 1}, recalls: 1, lanes: 1, retires: 1},
	withCancel:   {name: "a cancellation", puts: [2]uint8{1, 0}, recalls: 2, lanes: 1, retires: 1, cancel: true, revoke: true},
	withGoodbye:  {name: "a goodbye", puts: [2]uint8{2, 0}, recalls: 2, lanes: 1, goodbye: true, revoke: true},
	withRDMA:     {name: "RDMA writes", puts: [2]uint8{2, 0}, recalls: 2, lanes: 1, retires: 1, rdma: true},
	withSilence:  {name: "a lane that stays silent", puts: [2]uint8{2, 0}, recalls: recalls, lanes: 1, silence: true},
}

// Design has the model's settings and mutations.
var Design = explore.Design{
	Settings: settingNames(),
	Mutations: []explore.Mutation{
		{Name: "recalled-frames-apply"}, {Name: "half-landed-goes-on"}, {Name: "answer-during-read"},
		{Name: "repeated-recall-decided-again"},
		{Name: "older-recall-decided-again"}, {Name: "ack-overtakes-answer"}, {Name: "answer-without-refusals"},
		{Name: "any-answer-counts"},
		{Name: "fenced-ignores-answer"}, {Name: "sends-while-open"}, {Name: "retired-counts-discarded"}, {Name: "retired-always-kept"},
		{Name: "recalled-frames-keep-work"},
		{Name: "goodbye-counts-discarded", In: withGoodbye},
		{Name: "tombstone-outlives-answer", In: withCancel},
		{Name: "rdma-write-moves-at-once", In: withRDMA},
		{Name: "answer-only-on-its-lane", In: withSilence},
	},
	Explore: func(i int, mutation string, limit int) explore.Result {
		w := &world{setting: settings[i], mutation: mutation}
		return explore.Run(explore.Space[state]{Start: w.start(), Next: w.next, Limit: limit, Done: done, Broken: broken})
	},
}

func settingNames() (names []string) {
	for _, s := range settings {
		names = append(names, s.name)
	}
	return names
}

type world struct {
	setting
	mutation string
}

func (w *world) is(mutation string) bool { return w.mutation == mutation }

func (w *world) start() (s state) {
	for p := range s.n {
		for u := range w.puts[p] {
			s.n[p].put[u] = unsent
		}
	}
	return s
}

func done(s *state) bool {
	for p := range s.n {
		for _, u := range s.n[p].put {
			if u != absent && u < succeeded {
				return false
			}
		}
	}
	return true
}

func broken(s *state) string {
	for p := range s.n {
		n, peer := &s.n[p], &s.n[1-p]
		for u, result := range n.put {
			if result != unknown && result >= succeeded && peer.notified[u] != (result == succeeded) {
				return "the result of a put is false"
			}
		}
		if peer.tombstone && n.cancel == verdictKnown && n.lastFrames(0) == [lanes]uint8{} {
			return "a tombstone outlives its put, so the limit on open operations does not bound it"
		}
	}
	return s.fault
}

// moves collects the successors of a state, by what node p does.
type moves struct {
	*world
	s   *state
	p   uint8
	out func(explore.Action, state)
}

// try applies f to a copy of the state, and to that copy's node p.
func (m *moves) try(text string, lane uint8, f func(s *state, n *node)) {
	t := *m.s
	f(&t, &t.n[m.p])
	m.sweep(&t)
	m.out(explore.Do("node %d, lane %d: "+text, m.p, lane), t)
}

func (w *world) next(s *state, out func(explore.Action, state)) {
	for p := range uint8(2) {
		m := &moves{world: w, s: s, p: p, out: out}
		for l := range w.lanes {
			m.send(l)
			m.recall(l)
			m.read(l)
			m.decide(l)
			m.reply(l)
			m.fail(l)
		}
		m.sendPromptly()
		m.cancelPut()
		m.leave()
	}
}

// mayWrite reports whether node p can add a frame to a lane.
func (m *moves) mayWrite(l uint8) bool {
	return m.s.n[m.p].phase[l] == up && m.s.n[1-m.p].rx[l].queued < capacity
}

// write adds a frame of node p to a lane.
func (s *state) write(p, l uint8, f frame) {
	if peer := &s.n[1-p]; peer.phase[l] < quiet {
		r := &peer.rx[l]
		r.in[r.queued] = f
		r.queued++
	}
}

// fail silences a lane for good, or takes the next step of its retirement.
func (m *moves) fail(l uint8) {
	if m.silence && m.p == 0 && !m.s.silent[l] {
		m.try("falls silent", l, func(s *state, _ *node) { s.silent[l] = true })
	}
	n, peer := &m.s.n[m.p], &m.s.n[1-m.p]
	switch phase := n.phase[l]; {
	case l >= m.retires:
	case phase == up:
		m.try("fences", l, func(_ *state, n *node) { n.phase[l] = fenced })
	case phase == fenced && n.rx[l].step != reading:
		m.try("becomes quiet", l, func(_ *state, n *node) {
			r := &n.rx[l]
			n.phase[l] = quiet
			*r = receiver{applied: r.applied, kept: r.kept, recalled: r.recalled, refused: r.refused, answers: r.answers}
		})
	case phase == quiet && peer.phase[l] >= quiet:
		m.try("settles", l, func(_ *state, n *node) {
			r := &peer.rx[l]
			n.advance(l, m.effective(r, "retired-counts-discarded"), r.refused)
			for i := range n.tx[l].log {
				n.reroute(l, uint8(i))
			}
			n.phase[l], n.tx[l] = settled, sender{}
		})
	}
}
