package replica

import (
	"errors"
	"fmt"
	"slices"
)

// A guest whose connection ends against its will reconnects, and goes on as if it had had the volume all along. Revoking that connection
// does not stop it, and NBD has no client identity. So once another guest has written in its place, its node is barred: new connections
// there write nothing until an operator admits the node again.
//
// State.Guests travels with State.Revoked, so a member that has a record has the bars that were set before it.

// ErrBarred: the connection's node takes no writes until it is admitted.
var ErrBarred = errors.New("a client of this node was evicted or replaced, and the node has not been admitted since")

// Origin is where a connection comes from.
type Origin struct {
	Node Name
	Host string `json:",omitempty"` // of the client; empty if unknown
}

// Guests is what a volume knows of the clients that may reconnect.
type Guests struct {
	// Holder is the last exclusive writer, unless its client has closed it or an operator has evicted it.
	Holder uint64 `json:",omitempty"`
	From   Origin `json:",omitzero"` // of Holder
	Bars   []Bar  `json:",omitempty"`
}

// Bar refuses the writes of a node's connections.
type Bar struct {
	Node   Name
	After  uint64 `json:",omitempty"` // it spares the tokens up to this one
	Except string `json:",omitempty"` // it spares the clients on this host
}

// covers reports whether b refuses all that other does.
func (b Bar) covers(other Bar) bool {
	return b.Node == other.Node && b.After <= other.After && (b.Except == "" || b.Except == other.Except)
}

// Barred returns the nodes that wait to be admitted.
func (g *Guests) Barred() []Name {
	var nodes []Name
	for _, b := range g.Bars {
		nodes = append(nodes, b.Node)
	}
	return sorted(nodes)
}

func (g *Guests) refuses(w Write) bool {
	return w.Writer != g.Holder && slices.ContainsFunc(g.Bars, func(b Bar) bool {
		return b.Node == w.From.Node && w.Writer > b.After && (b.Except == "" || b.Except != w.From.Host)
	})
}

// add copies the list, which earlier effects share.
func (g *Guests) add(bar Bar) {
	if bar.Node != "" && !slices.ContainsFunc(g.Bars, func(b Bar) bool { return b.covers(bar) }) {
		g.Bars = append(slices.Clone(g.Bars), bar)
	}
}

// replace makes a connection the holder, and bars the node of the previous one unless both may belong to one guest. That is assumed of two
// at one node, and of two from one host, as behind a load balancer. If the previous one was evicted, it is assumed only if both are true.
func (g *Guests) replace(w Write, evicted bool) {
	old, next := g.From, w.From
	known := old.Host != "" && next.Host != ""
	switch {
	case old.Node != next.Node && (evicted || !known || old.Host != next.Host):
		g.add(Bar{Node: old.Node})
	case evicted && known && old.Host != next.Host:
		g.add(Bar{Node: old.Node, Except: next.Host})
	}
	g.Holder, g.From = w.Writer, next
}

// seat records the connection of an exclusive write that is about to become a record.
func (p *primary) seat(w Write) {
	s := &p.m.state
	if !w.Exclusive || w.Writer == s.Guests.Holder {
		return
	}
	if s.Guests.Holder < s.Writer { // a write that was not exclusive has replaced it
		s.Guests.From = Origin{}
	}
	s.Guests.replace(w, slices.Contains(s.Revoked, s.Guests.Holder))
	p.saveRights()
}

// quit forgets a holder whose client has closed it.
func (p *primary) quit(token uint64) {
	if g := &p.m.state.Guests; p.phase == open && token != 0 && token == g.Holder {
		g.Holder, g.From = 0, Origin{}
		p.saveRights()
		p.pump()
	}
}

// barEvicted bars the node of a connection that an operator evicts. It spares the connections that the operator could see, since the
// eviction is usually meant to let one of them write.
func (g *Guests) barEvicted(e Evict) {
	if e.Token == g.Holder {
		e.Node, g.Holder, g.From = g.From.Node, 0, Origin{}
	}
	g.add(Bar{Node: e.Node, After: max(e.Token, e.Newest)})
}

// readmit lifts the bars of a node.
func (p *primary) readmit(node Name) {
	g := &p.m.state.Guests
	if p.phase == open && slices.Contains(g.Barred(), node) {
		g.Bars = slices.DeleteFunc(slices.Clone(g.Bars), func(b Bar) bool { return b.Node == node })
		p.commitRights()
		p.pump()
	}
}

func (m *Member) waitingForAdmission() (list []Wait) {
	for _, n := range m.state.Guests.Barred() {
		if slices.Contains(m.roster.All(), n) {
			list = append(list, Wait{WaitBarred,
				fmt.Sprintf("%s refuses the writes of new clients, because one was evicted or replaced there", n),
				fmt.Sprintf("make sure that this client has stopped, and run `replicator admit %s`", n)})
		}
	}
	return list
}
