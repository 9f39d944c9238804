package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/replica"
)

// Guests compete for the right to write, under --exclusive. The primary and the nodes' lists of clients are the real ones; the NBD
// connections and the relay between the nodes are modeled here.

const (
	speedup     = 5 // the lists of clients run this much faster than in a real node, as leases and disks do
	keepAlive   = time.Second / speedup
	hostTimeout = clients.Timeout / speedup
	patience    = clients.Patience / speedup
	maxAge      = clients.MaxAge / speedup
	reissue     = 500 * time.Millisecond // after which a node sends an unanswered write again
)

// guest is a virtual machine that reconnects by itself, and is restarted some time after it has been refused.
type guest struct {
	w       *world
	host    string
	pinned  *node       // the only node that it connects to; nil: none
	conn    *connection // nil: none
	home    *node       // where it connects next; nil: anywhere
	resting time.Duration
	acked   int
}

// connection is one of a guest's. Its two ends close independently.
type connection struct {
	g     *guest
	token uint64
	at    *node
	life  uint64 // of that node
	local *clients.Local

	opened, closed time.Duration // at the guest; closed is forever until then
	released       bool          // the node has closed its end
	quit           bool          // the guest has closed its end, and its node can see that
	op             uint64        // the attempt that awaits an answer; 0: none
	target         *node         // of that attempt

	contended time.Duration    // when it first wrote
	taken     time.Duration    // when its node first saw a write
	acked     bool             // its node has seen a write succeed
	newest    replica.Position // its newest record in any log
	arrived   time.Duration    // when a write of it last reached a primary
	lostIn    uint64           // the latest epoch in which it was refused
	excluded  bool             // it was refused, or somebody has tried to evict it
	evictedIn uint64           // epoch in which an eviction has succeeded
}

// guestWrite is one attempt, at the primary.
type guestWrite struct {
	conn          *connection
	sent, arrived time.Duration
}

func (n *node) newTable() *clients.Table {
	now := func() time.Time { return time.Unix(0, 0).Add(n.clock() * speedup) }
	return clients.New(string(n.name), true, now, zap.NewNop())
}

// announce sends the node's list of clients to the others, as a member does with each beat.
func (n *node) announce() {
	w := n.w
	if len(w.guests) == 0 {
		return
	}
	n.table.Bar(n.store.state.Revoked)
	if holder := n.member.Holder(); holder != 0 && n.table.HasQuit(holder) {
		n.step(replica.Quit{Token: holder})
	}
	list, err := n.table.Outgoing()
	if err != nil {
		w.violate("%s cannot list its clients: %v", n.name, err)
	}
	if list == nil {
		return
	}
	for _, h := range n.member.Admitted() {
		w.carry(n.index, w.index(h.Name), func(to *node) {
			if err := to.table.Heard(string(n.name), list); err != nil {
				w.violate("%s cannot read a list of clients: %v", to.name, err)
			}
		})
	}
}

func (n *node) probeHolder(e replica.Probe) {
	e.Steady *= speedup
	if verdict, ok := n.table.Probe(e); ok {
		quit := n.table.HasQuit(e.Token)
		n.soon(0, func(n *node) {
			if quit {
				n.step(replica.Quit{Token: e.Token})
			}
			n.step(replica.Probed{Round: e.Round, Verdict: verdict})
		})
	}
}

func (w *world) newGuest() *guest {
	w.hosts++
	g := &guest{w: w, host: fmt.Sprint("host", w.hosts)}
	w.guests = append(w.guests, g)
	return g
}

func (w *world) startGuests() {
	for range w.rivals {
		w.newGuest().run()
	}
	if w.rivals > 0 {
		w.every(400*time.Millisecond, w.upsetGuest)
		w.watchTrouble()
	}
}

func (g *guest) run() {
	g.w.after(g.w.upTo(100*time.Millisecond), func() {
		if !slices.Contains(g.w.guests, g) {
			return
		}
		if c := g.conn; c != nil && (c.released || c.at.life != c.life) {
			g.disconnect(true)
		}
		switch {
		case g.resting > g.w.now:
		case g.conn == nil:
			g.connect()
		case g.conn.op == 0:
			g.conn.contended = min(g.conn.contended, g.w.now)
			g.conn.attempt()
		}
		g.run()
	})
}

// primaryOf returns the node that n takes for the primary, if it runs and n can reach it.
func (w *world) primaryOf(n *node) (p *node, epoch uint64) {
	s := n.member.Status()
	if i := w.index(s.Primary); i >= 0 && w.nodes[i].member != nil && (i == n.index || w.link(i, n.index).up) {
		p = w.nodes[i]
	}
	return p, s.Epoch
}

func (g *guest) connect() {
	w, n := g.w, cmp.Or(g.pinned, g.home)
	g.home = nil
	if n == nil {
		n = w.any()
	}
	if n.member == nil || n.thaw > w.now || n.flags.wrong != nil || !slices.Contains(w.listed(), n) {
		return
	}
	p, epoch := w.primaryOf(n)
	if p == nil || epoch != w.roster.Epoch || !p.member.Status().Open {
		return
	}
	w.ops++
	c := &connection{g: g, token: 1<<63 | epoch<<32 | w.ops, at: n, life: n.life, opened: w.now, closed: forever, contended: forever,
		taken: forever}
	c.local = n.table.Add(c.token, clients.Conn{Quiet: c.quiet, Silent: func() bool { return w.now-hostTimeout > c.closed }})
	g.conn, w.connections[c.token] = c, c
	w.note("client %s connects to %s", c, n.name)
}

func (c *connection) String() string { return clients.ID(c.token) }

// quiet returns the time since the guest's host last answered a keepalive probe, which it does even while the guest is paused.
func (c *connection) quiet() time.Duration {
	now := c.g.w.now
	until := min(now, c.closed)
	return (now - until + (until-c.opened)%keepAlive) * speedup
}

// disconnect closes the guest's end. Unless it is noticed, the node only sees its probes go unanswered.
func (g *guest) disconnect(noticed bool) {
	w, c := g.w, g.conn
	if c == nil {
		return
	}
	g.conn, c.closed = nil, w.now
	w.note("client %s disconnects, noticed: %v", c, noticed)
	delay := 10 * hostTimeout
	if noticed {
		delay, c.quit = w.upTo(w.slowNet), !c.released && c.at.life == c.life
	}
	if c.at.life == c.life {
		c.at.soon(delay, func(*node) { c.release() })
	}
}

// release closes the node's end. A write that is on its way may still arrive.
func (c *connection) release() {
	if c.released {
		return
	}
	c.released = true
	if c.quit {
		c.local.Quit()
	}
	c.local.Remove()
	if op := c.op; op != 0 && c.target != nil {
		c.target.soon(c.g.w.landAt(), func(n *node) { n.step(replica.Withdraw{Ops: []uint64{op}}) })
	}
}

// attempt has the node send the guest's write to the primary, and again until it is answered.
func (c *connection) attempt() {
	w := c.g.w
	w.ops++
	op := w.ops
	c.op = op
	c.at.awake(func(n *node) {
		if c.local.Barred() {
			c.refused()
			return
		}
		c.taken = min(c.taken, w.now)
		c.local.Writing()
		if c.local.Unconfirmed() {
			c.ping(op)
		} else {
			c.send(op)
		}
		n.soon(reissue, func(*node) {
			if c.op == op && !c.released {
				c.attempt()
			}
		})
	})
}

// ping has the node send a write if the guest's end of the connection is still open. That of a dead host only fails to answer.
func (c *connection) ping(op uint64) {
	w := c.g.w
	if c.closed != forever {
		w.tally.Departed++
		if w.chance(0.5) {
			c.local.Bar("it has left")
		}
		return
	}
	c.local.Confirm()
	c.send(op)
}

// send puts a write on its way from the connection's node to the primary.
func (c *connection) send(op uint64) {
	w := c.g.w
	p, epoch := w.primaryOf(c.at)
	c.target = p
	if p == nil {
		return
	}
	sent := w.now
	p.soon(w.landAt(), func(p *node) {
		p.writing[op], c.arrived = guestWrite{c, sent, w.now}, w.now
		p.step(replica.Write{Op: op, Length: block, Data: make([]byte, block), Sums: []uint32{uint32(op)},
			Epoch: epoch, Writer: c.token, Exclusive: true, Patience: p.table.Patience(c.token) / speedup, MaxAge: maxAge,
			From: replica.Origin{Node: c.at.name, Host: c.g.host}})
	})
}

// answerGuest passes the primary's answer to the node of the connection, if that can be reached.
func (n *node) answerGuest(e replica.Answer) {
	c := n.writing[e.Op].conn
	if c == nil {
		return
	}
	delete(n.writing, e.Op)
	n.answersFairly(c, e.Err)
	if n == c.at {
		n.soon(0, func(*node) { c.answered(e.Op, e.Err) })
		return
	}
	n.w.carry(n.index, c.at.index, func(*node) { c.answered(e.Op, e.Err) })
}

func (c *connection) answered(op uint64, err error) {
	switch {
	case c.released || c.at.life != c.life:
	case err == nil:
		c.op, c.acked = 0, true
		c.local.Wrote()
		if c.g.conn == c {
			c.g.acked++
		}
	case errors.Is(err, replica.ErrOccupied), errors.Is(err, replica.ErrRevoked):
		c.local.Bar(err.Error())
		c.refused()
	case errors.Is(err, replica.ErrBarred):
		c.local.Bar(err.Error())
		c.refused()
		if w := c.g.w; !w.unattended {
			w.admit(c.at, w.now+time.Second)
		}
	case errors.Is(err, replica.ErrFenced):
		c.release()
	case errors.Is(err, replica.ErrExpired) && c.op == op:
		c.attempt()
	}
}

// refused has the guest restarted after a while.
func (c *connection) refused() {
	c.op = 0
	c.g.w.after(c.g.w.upTo(time.Second), func() {
		if c.g.conn == c {
			c.g.disconnect(true)
		}
	})
}

// upsetGuest has a guest pause, leave, lose its connection or be evicted.
func (w *world) upsetGuest() {
	g := w.guests[w.rnd.IntN(len(w.guests))]
	if g.conn == nil {
		return
	}
	switch w.rnd.IntN(8) {
	case 0:
		g.resting = w.now + w.upTo(2*hostTimeout)
	case 1:
		g.disconnect(true)
		g.resting = w.now + w.upTo(time.Second)
	case 2, 3:
		if w.chance(0.5) {
			g.home = g.conn.at
		}
		w.tally.Reconnects++
		g.disconnect(false)
	case 4, 5:
		w.silence(g.conn.at)
	default:
		if w.chance(0.5) {
			w.silence(g.conn.at)
		}
		g.conn.excluded = true
		w.evict(g.conn, w.now+2*time.Second)
	}
}

// silence pauses a node, or cuts it off from the others, often for long enough that its client is replaced.
func (w *world) silence(n *node) {
	d := time.Duration(w.rnd.Int64N(int64(1500 * time.Millisecond)))
	w.note("%s is silent for %v", n.name, d)
	if n.member != nil && w.chance(0.5) {
		n.thaw = max(n.thaw, w.now+d)
		return
	}
	n.deaf = max(n.deaf, w.now+d)
	for _, o := range w.listed() {
		if o != n {
			w.separate(n, o, d)
		}
	}
}

// evict does what the command does until a deadline, at any node that takes itself for the primary.
func (w *world) evict(c *connection, deadline time.Duration) {
	if n := w.any(); n.member != nil && n.thaw <= w.now && len(n.waiting) == 0 {
		if s := n.member.Status(); s.RevokedStored && slices.Contains(s.Revoked, c.token) {
			w.evicted(c, &s)
			return
		}
		n.step(n.table.Eviction(c.token))
	}
	if w.now < deadline {
		w.after(w.upTo(beat), func() { w.evict(c, deadline) })
	}
}

// restGuests has the guests begin no write until a time. They keep their connections.
func (w *world) restGuests(until time.Duration) {
	for _, g := range w.guests {
		g.resting = until
	}
}

// endGuests lets the guests compete on a healthy volume. Then all but one die, and that one loses its connection: it must write again,
// even if the node of a rival stays down.
func (w *world) endGuests() {
	if len(w.guests) == 0 {
		return
	}
	w.restGuests(0)
	for range 8 {
		w.upsetGuest()
		w.pause(300 * time.Millisecond)
	}
	lone := w.guests[0]
	var down *node
	if c := w.guests[len(w.guests)-1].conn; c != nil && c.at.member != nil && len(w.roster.Members) > 2 && w.chance(0.3) {
		down = c.at
		down.crash(false)
	}
	for _, g := range w.guests {
		g.disconnect(false)
	}
	w.guests, lone.resting, lone.acked = w.guests[:1], 0, 0
	if !w.run(w.now+hostTimeout+5*time.Second, func() bool { return lone.acked > 0 }) {
		w.violate("the only client cannot write\n%s", w.standing())
	}
	if down != nil {
		down.start()
	}
	if w.chance(0.3) {
		w.departure(lone)
	}
	if w.chance(0.3) {
		w.comeback(lone)
	}
	w.succession(lone)
	for _, g := range w.guests {
		g.disconnect(true)
	}
	w.guests = nil
}
