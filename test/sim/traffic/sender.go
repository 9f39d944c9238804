package traffic

import (
	"encoding/binary"
	"errors"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/rma"
)

// sendKind is one of the ways in which an application uses a route or an endpoint.
type sendKind uint8

const (
	try      sendKind = iota // Route.TrySend
	overflow                 // Route.TrySend with Overflow
	system                   // Route.TrySend with System
	block                    // Route.Send
	post                     // Route.Post
	notify                   // a put with a notification
	flush                    // Endpoint.Flush
)

var allKinds = []sendKind{try, try, overflow, system, block, post, notify, flush}

var waitModes = map[sendKind]outbound.WaitMode{overflow: outbound.Overflow, block: outbound.Blocking, post: outbound.Plain}

// sender stands for one goroutine: it begins a send only when the last one has returned.
type sender struct {
	n                  *node
	to                 *host // nil if the addresses lead nowhere
	addresses          []string
	firstActor, actors int
	kinds              []sendKind
	least, most        int           // bytes of payload
	gap, limit         time.Duration // the longest pause between sends, and the longest wait in one
	// owed says that its targets are healthy and nothing fails, so a send that times out has been starved or deadlocked.
	owed bool
	// only is set if it sends to the control actor or the future instead.
	only string
	// growth is what it expects decoding to add to each byte of its messages.
	growth uint64

	// pids caches routes and names as a PID does, so it goes on using a route that has been evicted.
	pids map[[2]string]*pid
}

type pid struct {
	route       *route
	target, typ outbound.Name
}

func (s *sender) start() {
	s.n.after(s.n.w.between(0, s.gap), func() {
		if !s.n.w.calm {
			s.send(s.start)
		}
	})
}

func (s *sender) pid(address, actor string) *pid {
	if s.pids == nil {
		s.pids = make(map[[2]string]*pid)
	}
	key := [2]string{address, actor}
	if s.pids[key] == nil {
		s.pids[key] = &pid{s.n.route(address), outbound.NewName(actor), outbound.NewName(messageType)}
		s.pids[key].target.Cache.Once = actor == futureID
	}
	return s.pids[key]
}

// send makes one random call, and schedules then for when it has returned.
func (s *sender) send(then func()) {
	w := s.n.w
	kind := pick(w, s.kinds...)
	p := s.pid(pick(w, s.addresses...), actorID(s.firstActor+w.rng.IntN(s.actors)))
	if s.only != "" {
		p = s.pid(s.addresses[0], s.only)
	}
	size := s.least + w.rng.IntN(s.most-s.least+1)
	if kind == system || kind == notify {
		size = min(size, 16<<10)
	}
	switch kind {
	case flush:
		s.flush()
	case notify:
		s.notify(p, size)
	default:
		r, payload := w.newRecord(s, p, kind, size)
		c := &call{sender: s, record: r, route: p.route, then: then, began: w.now, deadline: w.now + s.limit, message: outbound.Message{
			Target: p.target, Type: p.typ, Payload: payload, System: kind == system,
			Heap: uint64(size+session.MessageOverhead) * (1 + s.growth), Wait: waitModes[kind], Receipt: &r.receipt}}
		c.try()
		return
	}
	s.n.after(0, then)
}

// call is one send in progress; compare Route.send in package endpoint.
type call struct {
	*sender
	record   *record
	route    *route
	message  outbound.Message
	began    time.Duration
	deadline time.Duration
	then     func()
}

// place sends without waiting. It returns the endpoint that the route leads to, if any, and whether the result is that endpoint's.
func (c *call) place() (e *endpoint, direct bool, err error) {
	n, now := c.n, c.n.w.now
	p := outbound.Placement{Outbox: c.route.state.Direct()}
	if p.Outbox == nil {
		if p, err = n.lobby.Send(now, c.route.state, &c.message); err != nil {
			return nil, false, err
		}
	}
	if p.Outbox != nil {
		e = p.Outbox.Owner().(*endpoint).touch()
	}
	if p.Held == nil {
		if _, err = e.outbox.Send(now, &c.message); err == nil && c.message.Wait == outbound.Plain && !e.s.Silent() {
			e.checkPatient(c.record)
		}
		return e, true, err
	}
	n.w.totals.Held++
	if e != nil {
		e.outbox.TakeTicket(p.Held)
	}
	if p.Resolve != nil {
		n.after(0, p.Resolve.Owner().(*route).resolve)
	}
	return e, false, nil
}

func (c *call) try() {
	e, direct, err := c.place()
	switch left := c.deadline - c.n.w.now; {
	case !errors.Is(err, rma.ErrWindowFull) || c.record.kind != block && c.record.kind != post:
		c.finish(e, err)
	case direct:
		c.await(e)
	case left <= 0:
		c.finish(nil, err)
	default:
		again := once(c.try)
		c.n.onChange(again)
		c.n.after(left, again)
	}
}

// await waits in an endpoint's outbox.
func (c *call) await(e *endpoint) {
	n, w := c.n, c.n.w
	w.totals.Waited++
	waiter := &outbound.Waiter{Limit: c.limit, Done: func(err error) {
		if errors.Is(err, outbound.ErrStopped) {
			n.after(0, c.try)
		} else {
			c.finish(e, err)
		}
	}}
	if c.limit == never {
		waiter.Limit = 0
	}
	if c.record.kind == post {
		waiter.Stalled = func() {
			n.after(0, func() {
				if n.awaited() {
					w.totals.Released++
					e.touch().outbox.Release(w.now, waiter)
				}
			})
		}
	}
	e.outbox.Wait(w.now, &c.message, waiter)
	if c.limit != never { // an event that is never due would keep the payload until the world ends
		n.after(c.deadline-w.now, func() { e.touch().outbox.Expire(w.now, waiter, n.awaited(), errTimeIsUp) })
	}
}

// finish returns from the call. The sender then overwrites its buffer, unless the session has come to own it.
func (c *call) finish(e *endpoint, err error) {
	c.n.w.returned(c, e, err)
	if len(c.message.Payload) <= 16<<10 {
		clear(c.message.Payload)
	}
	c.n.after(0, c.then)
}

func (s *sender) flush() {
	if e := s.n.endpointTo(s.to); e != nil {
		covered := e.accepted
		e.flushedUpTo = len(s.n.w.records)
		e.start(&session.Op{Kind: session.Flush}, func(err error) { s.n.w.flushed(covered, err) })
	}
}

// notify starts a put whose notification is a message to p.
func (s *sender) notify(p *pid, size int) {
	w, e := s.n.w, s.n.endpointTo(s.to)
	if e == nil {
		if s.kinds[0] == notify { // nothing else would connect
			s.n.connect(s.to.node)
		}
		return
	}
	r, payload := w.newRecord(s, p, notify, size)
	g := &gate{e: e}
	unverified := ""
	if p.route.address != e.Address() && p.route.state.Outbox() != e.outbox {
		unverified = p.route.address
	}
	g.notification.Init(p.target.S, uint64(size+session.MessageOverhead), unverified)
	message := &session.Message{Target: session.Inline(p.target.S), Type: session.Inline(messageType), Payload: payload, Gate: g}
	put := &session.Op{Kind: session.Put, Region: e.to.key.Region(), Token: e.to.key.Token(), Data: make([]byte, 8), Notify: message}
	r.state = accepted
	e.start(put, func(err error) {
		w.totals.Notified++
		if err != nil {
			w.reported(payload, err)
		}
	})
}

// gate implements session.Gate; compare endpoint's notificationGate.
type gate struct {
	e            *endpoint
	notification outbound.Notification
}

func (g *gate) Admit(put *session.Op) bool {
	e, w := g.e, g.e.n.w
	begin, address := e.outbox.AdmitPut(w.now, &g.notification, put)
	if address != "" {
		e.n.after(w.between(ms, 60*ms), func() {
			err := errWrongNode
			if !e.to.gone && !e.to.leaving {
				err = nil
				e.n.route(address).link(e)
			}
			e.touch().outbox.AddressChecked(w.now, address, err)
		})
	}
	return begin
}

func (g *gate) Done() bool { return g.e.outbox.PutEnded(&g.notification) }

// newRecord returns the record of a new message, and a payload that starts with its id.
func (w *world) newRecord(s *sender, p *pid, kind sendKind, size int) (*record, []byte) {
	r := &record{id: len(w.records) + 1, sender: s, address: p.route.address, actor: p.target.S, kind: kind, size: size,
		formerOwner: s.n.formerOwner}
	w.records = append(w.records, r)
	payload := make([]byte, size)
	binary.LittleEndian.PutUint64(payload, uint64(r.id))
	return r, payload
}
