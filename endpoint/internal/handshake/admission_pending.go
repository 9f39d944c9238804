package handshake

import (
	"iter"
	"maps"

	"railyard/rail"
)

// Pending is the set of connections whose handshake is not done. It is not safe for concurrent use.
//
// Invariant: byHost counts the entries of all, and so does kept for those that are kept; one host has at most half of the limit.
type Pending struct {
	all    map[rail.Conn]arrival
	byHost map[string]count
	kept   int
	total  uint64
}

type arrival struct {
	order uint64
	host  string
	kept  bool // it is never evicted
}

type count struct{ all, kept int }

// NewPending returns an empty set.
func NewPending() Pending {
	return Pending{all: make(map[rail.Conn]arrival), byHost: make(map[string]count)}
}

// Add adds a connection, and returns the one that it evicts, if any: the host's oldest if the host has half of limit, otherwise the
// oldest of all. A real peer finishes in milliseconds, so the oldest is the least likely to be one.
//
// But if thousands of real peers return at once, each would be evicted before it has finished, and would try again. So half of the places,
// of a host and of all, are kept until their handshakes end.
func (p *Pending) Add(conn rail.Conn, host string, limit int) (evicted rail.Conn) {
	switch {
	case p.byHost[host].all >= max(1, limit/2):
		evicted = p.oldest(host)
	case len(p.all) >= limit:
		evicted = p.oldest("")
	}
	p.Remove(evicted)
	a := arrival{order: p.total, host: host, kept: p.kept < limit/2 && p.byHost[host].kept < limit/4}
	p.all[conn] = a
	p.count(a, 1)
	p.total++
	return evicted
}

// oldest returns the oldest connection that is not kept, of host, or of any host if that is empty.
func (p *Pending) oldest(host string) (oldest rail.Conn) {
	first := p.total
	for c, a := range p.all {
		if !a.kept && a.order < first && (host == "" || a.host == host) {
			oldest, first = c, a.order
		}
	}
	return oldest
}

// Remove removes the connection if it is present.
func (p *Pending) Remove(conn rail.Conn) {
	if a, ok := p.all[conn]; ok {
		delete(p.all, conn)
		p.count(a, -1)
	}
}

func (p *Pending) count(a arrival, change int) {
	c := p.byHost[a.host]
	c.all += change
	if a.kept {
		c.kept += change
		p.kept += change
	}
	p.byHost[a.host] = c
	if c.all == 0 {
		delete(p.byHost, a.host)
	}
}

// Len returns the number of connections.
func (p *Pending) Len() int { return len(p.all) }

// Total returns how many connections were ever added.
func (p *Pending) Total() uint64 { return p.total }

// All returns the connections, in no particular order.
func (p *Pending) All() iter.Seq[rail.Conn] { return maps.Keys(p.all) }
