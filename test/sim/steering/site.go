package steering

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/support/events"
	"railyard/rma"
	"railyard/test/internal/steergen"
	"railyard/test/sim/internal/driver"
	"railyard/wire"
)

// maxPause is outbound.MaxPause.
const maxPause = 10 * time.Millisecond

// site is a world in which a hub and its peers run a mix of loads.
type site struct {
	*world
	// hosts has two for each peer: the hub's end of the session, and then the peer's.
	hosts []*host
	// pause is the time between two bursts.
	pause time.Duration
	// While resting is set, the loads start nothing. What they would have started is in rested.
	resting bool
	rested  []func()
	// callers has the continuation of each caller, by the number in its request.
	callers []func()
	// replies has the size of the reply to each, if that is not short.
	replies map[int]int
	// latencies are those of the small calls beside the loads.
	latencies []time.Duration
}

// host is one end of a site's session.
type host struct {
	*end
	site *site
	peer *host
	key  rma.Key // of its region
	// blocked holds the floods that wait for the effect Room.
	blocked []*timer
	// received counts the bytes of the loads' small messages. inBursts is the time that the peer's finished bursts have taken, and
	// burstBytes their size.
	received, burstBytes int
	inBursts             time.Duration
	// fetched counts the bytes of its gets that have completed. Small ones are copied on their way, so end.landed misses them.
	fetched int
	// calledAt is when its open small call began, or 0.
	calledAt time.Duration
}

// The first byte of a small message says what it is, and the next two which caller it belongs to.
const (
	plain = iota
	request
	reply
)

func newSite(spec steergen.Site, pause time.Duration) *site {
	w, source := siteNetwork(spec)
	s := &site{world: w, pause: pause, resting: true, replies: make(map[int]int)}
	hubNode := new(driver.Node)
	for range spec.Peers() {
		hub, peer := s.newHost(!spec.HubAccepts, source), s.newHost(spec.HubAccepts, source)
		hubNode.Add(hub.Session)
		new(driver.Node).Add(peer.Session)
		hub.knowsSpeeds, peer.knowsSpeeds = spec.KnownSpeeds, spec.KnownSpeeds
		hub.peer, peer.peer = peer, hub
		s.hosts = append(s.hosts, hub, peer)
		ends := [2]*end{hub.end, peer.end}
		for i, p := range w.planes {
			dial(ends, wire.RailID(i), p)
		}
	}
	for _, l := range spec.Loads {
		s.hosts[origin(l)].run(l)
	}
	if spec.Poll > 0 {
		s.hosts[0].poll(spec.Poll)
		if spec.PollsBack {
			s.hosts[1].poll(spec.Poll)
		}
	}
	return s
}

// siteNetwork returns a site's planes without hosts, and its source of randomness.
func siteNetwork(spec steergen.Site) (*world, *rand.ChaCha8) {
	w, source := newNetwork(steergen.Scenario{Seed: spec.Seed, Rails: spec.Rails})
	for i, back := range spec.Back {
		w.planes[i].back.Rail = &back
	}
	return w, source
}

// origin returns the index of the host from which a load's data flows.
func origin(l steergen.Load) int { return 2*l.Peer + direction(l) }

// direction returns 0 for data from the hub, and 1 for data towards it.
func direction(l steergen.Load) int {
	if l.Back {
		return 1
	}
	return 0
}

func (s *site) newHost(opener bool, source *rand.ChaCha8) *host {
	regions := rma.NewTable(source, 0)
	region, err := regions.Register(blank, rma.RemoteRead|rma.RemoteWrite)
	check(err)
	h := &host{end: newEnd(&s.clock, opener, len(s.planes), regions), site: s, key: region.Key()}
	h.deliver = h.receive
	h.room = func() {
		for _, t := range h.blocked {
			t.set(s.now + wakeup)
		}
		h.blocked = h.blocked[:0]
	}
	return h
}

// unlessResting returns a function that calls step, at once or when the loads resume.
func (s *site) unlessResting(step func()) func() {
	return func() {
		if s.resting {
			s.rested = append(s.rested, step)
		} else {
			step()
		}
	}
}

func (s *site) resume() {
	for _, step := range s.rested {
		s.after(0, step)
	}
	s.resting, s.rested = false, nil
}

// run starts a load whose data flows from h.
func (h *host) run(l steergen.Load) {
	if l.Kind == steergen.Bursts {
		h.bursts(l)
		return
	}
	for worker := range l.Depth {
		switch l.Kind {
		case steergen.Puts, steergen.Gets, steergen.Calls, steergen.Replies:
			h.repeat(h.site.pausing(h.transfer(l), l.Pause))
		case steergen.Flood:
			h.flood(fmt.Sprint("sink", worker), l.Size)
		default:
			h.stream(l.Size)
		}
	}
}

// transfer returns one put, get or call of a load whose data flows from h.
func (h *host) transfer(l steergen.Load) func(done func()) {
	switch l.Kind {
	case steergen.Puts:
		return func(done func()) { h.startAs(session.Put, l, done) }
	case steergen.Gets:
		return func(done func()) {
			h.peer.startAs(session.Get, l, func() {
				h.peer.fetched += l.Size
				done()
			})
		}
	case steergen.Replies:
		h.site.replies[len(h.site.callers)] = l.Size
		return h.peer.caller("service", 100)
	default:
		return h.caller("service", l.Size)
	}
}

// pausing returns an operation that is followed by a pause.
func (s *site) pausing(operation func(done func()), pause time.Duration) func(done func()) {
	if pause == 0 {
		return operation
	}
	return func(done func()) { operation(func() { s.after(pause, done) }) }
}

// repeat runs one operation after the other.
func (h *host) repeat(operation func(done func())) {
	var next func()
	next = h.site.unlessResting(func() { operation(next) })
	next()
}

func (h *host) start(kind session.OpKind, size int, done func()) {
	h.startAs(kind, steergen.Load{Size: size}, done)
}

func (h *host) startAs(kind session.OpKind, l steergen.Load, done func()) {
	key := h.peer.key
	o := &session.Op{Kind: kind, Region: key.Region(), Token: key.Token(), Data: blank[:l.Size], User: done}
	if l.Background {
		driver.MarkBackground(h.Session, o)
	}
	h.Start(h.clock.now, o)
	h.carryOut()
}

func (h *host) message(target string, payload []byte) *session.Message {
	return &session.Message{Target: h.Intern(target), Type: h.Intern("bytes"), Payload: payload}
}

// sized returns a message of size bytes that begins with head. A blank payload cannot hold that, so it then travels as the headers.
func (h *host) sized(target string, head []byte, size int) *session.Message {
	m := h.message(target, messageMemory(size))
	if size >= blankMessage {
		m.Headers = head
	} else {
		copy(m.Payload, head)
	}
	return m
}

// newRequest returns the first bytes of a request whose reply calls answered.
func (s *site) newRequest(answered func()) []byte {
	caller := len(s.callers)
	s.callers = append(s.callers, answered)
	return []byte{request, byte(caller), byte(caller >> 8)}
}

// caller returns an operation that sends a request and waits for the reply. As in flow control, a full window delays it.
func (h *host) caller(target string, size int) func(done func()) {
	var answered func()
	m := h.sized(target, h.site.newRequest(func() { answered() }), size)
	retry := &timer{clock: h.clock}
	retry.fire = func() {
		if !h.trySend(m) {
			h.blocked = append(h.blocked, retry)
		}
		h.carryOut()
	}
	return func(done func()) {
		answered = done
		retry.fire()
	}
}

// trySend reports whether there was credit for the message.
func (h *host) trySend(m *session.Message) bool {
	err := h.Send(h.clock.now, m)
	if !errors.Is(err, rma.ErrWindowFull) {
		check(err)
	}
	return err == nil
}

func (h *host) receive(payload []byte) {
	caller := int(payload[1]) | int(payload[2])<<8
	if len(payload) >= 1<<10 {
		h.received += len(payload)
	}
	switch payload[0] {
	case request:
		h.clock.after(wakeup, func() {
			head := []byte{reply, byte(caller), byte(caller >> 8)}
			m := h.sized("caller", head, max(h.site.replies[caller], len(head)))
			m.System = !h.Room(len(m.Payload), 0) // replies have a reserve in a full window
			check(h.Send(h.clock.now, m))
			h.carryOut()
		})
	case reply:
		h.clock.after(wakeup, h.site.callers[caller])
	}
}

func (h *host) flood(target string, size int) {
	m, next := h.sized(target, []byte{plain, 0, 0}, size), &timer{clock: h.clock}
	next.fire = h.site.unlessResting(func() {
		for h.trySend(m) && !h.Ahead(m.Target) {
		}
		next.set(h.clock.now + maxPause)
		h.blocked = append(h.blocked, next)
		h.carryOut()
	})
	next.fire()
}

func (h *host) bursts(l steergen.Load) {
	m, last := h.message("batch", make([]byte, l.Size)), h.caller("batch", l.Size)
	h.repeat(func(done func()) {
		began := h.clock.now
		for range l.Depth - 1 {
			check(h.Send(began, m))
			h.carryOut()
		}
		last(func() {
			h.peer.inBursts += h.clock.now - began
			h.peer.burstBytes += l.Depth * l.Size
			h.clock.after(h.site.pause, done)
		})
	})
}

func (h *host) stream(size int) {
	var open events.FIFO[*bool] // whether each put in the window has ended
	var fill func()
	fill = h.site.unlessResting(func() {
		for open.Len() < steergen.StreamWindow/size {
			ended := new(bool)
			open.Push(ended)
			h.start(session.Put, size, func() {
				for *ended = true; open.Len() > 0 && *open.All()[0]; {
					open.Pop()
				}
				fill()
			})
		}
	})
	fill()
}

// poll makes small calls. While the loads rest, they are rare, to keep the run cheap.
func (h *host) poll(every time.Duration) {
	s, call, next := h.site, h.caller("status", 100), &timer{clock: h.clock}
	next.fire = func() {
		began := s.now
		h.calledAt = began
		call(func() {
			h.calledAt = 0
			s.latencies = append(s.latencies, s.now-began)
			next.set(max(began+every, s.now))
			if s.resting && every < 100*time.Millisecond {
				next.set(began + 100*time.Millisecond)
				s.rested = append(s.rested, func() { next.set(min(next.due, s.now)) })
			}
		})
	}
	next.set(s.now + 10*time.Millisecond)
}

func (s *site) String() string {
	var line strings.Builder
	fmt.Fprintf(&line, "%9.4f s", s.now.Seconds()-1)
	for _, h := range s.hosts {
		line.WriteString(" ||")
		for i := range s.planes {
			l := h.Lane(wire.RailID(i))
			fmt.Fprintf(&line, " %.2f Gbit/s%s %d kB |", l.Rate/steergen.Gbit, map[bool]string{false: "+"}[l.Saturated()],
				l.BytesOut/1000)
		}
	}
	return line.String()
}
