package clients

import (
	"net/netip"

	"railyard/examples/replicator/internal/replica"
)

// Origin returns the node and the host of a connection, if its node has listed it. The host of a local client is named after that node.
func (t *Table) Origin(token uint64) (_ replica.Origin, listed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, _, listed := t.lookup(token)
	from := replica.Origin{Node: replica.Name(c.Node), Host: c.Node}
	if address, err := netip.ParseAddrPort(c.Address); err == nil && !address.Addr().IsLoopback() {
		from.Host = address.Addr().Unmap().String()
	}
	return from, listed
}

// HasQuit reports whether a node has said that the client itself has closed the connection.
func (t *Table) HasQuit(token uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.peers {
		if a.Left == token {
			return !a.Cut
		}
	}
	return t.left == token && !t.cut
}

// Eviction returns the request that evicts a connection, and spares the others that are listed now.
func (t *Table) Eviction(token uint64) replica.Evict {
	from, _ := t.Origin(token)
	e := replica.Evict{Token: token, Node: from.Node}
	for _, c := range t.List() {
		e.Newest = max(e.Newest, c.Token)
	}
	return e
}
