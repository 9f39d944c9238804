package presence

import (
	"slices"
	"time"
)

// MaxRecords bounds the records of addresses that are not followed, and that no message waits for. Beyond it, the oldest is dropped.
const MaxRecords = 1024

// Addresses is what a Table needs to know of the node's addresses.
type Addresses interface {
	// NodeAt returns the node that has advertised an address, or "".
	NodeAt(address string) string
	// Searching reports whether messages wait for an address, and Searches for how many they do.
	Searching(address string) bool
	Searches() int
}

// Table holds a record for each address without a session. It outlives routes and searches, so that a peer that has gone holds up a
// sender only once.
//
// Owner: the lobby's lock. Invariant: byAddress and all hold the same records.
type Table struct {
	limits    Limits
	addresses Addresses
	byAddress map[string]*record
	all       []*record // oldest first
	polled    int       // the records with that flag, which are not evicted
}

type record struct {
	Peer
	following
	address string
	node    string // the peer of the address's last session, or ""
}

// NewTable returns an empty table.
func NewTable(l Limits, addresses Addresses) *Table {
	return &Table{limits: l, addresses: addresses, byAddress: make(map[string]*record)}
}

// Peer returns what is known of an address.
func (t *Table) Peer(address string) Peer {
	if r := t.byAddress[address]; r != nil {
		p := r.Peer
		p.lookedFor = r.followed()
		return p
	}
	return Peer{}
}

// Len returns the number of records.
func (t *Table) Len() int { return len(t.all) }

// Attempted records an attempt at an address. An answer at the first attempt leaves no record.
func (t *Table) Attempted(now time.Duration, address string, a Attempt) {
	if a.Outcome != Answered || t.byAddress[address] != nil {
		r := t.obtain(address)
		r.Attempted(t.limits, now, a)
		if r.followed() {
			r.wantedAt = max(r.wantedAt, a.SearchAt)
		}
	}
}

// Removed records that the cluster has removed the member at an address.
func (t *Table) Removed(now time.Duration, address string) { t.obtain(address).Removed(now) }

// Ended records the end of the session with a node, for that node's own address and for the aliases that led to it.
func (t *Table) Ended(now time.Duration, node string, aliases []string, e Ending) {
	for _, address := range append(aliases, node) {
		r := t.obtain(address)
		r.node = node
		r.Ended(t.limits, now, e)
	}
}

// Connected records that a node has connected, and that address, which may be its own, leads to it.
func (t *Table) Connected(now time.Duration, node, address string) {
	for _, r := range t.all {
		if r.address == address || r.address == node || r.node == node {
			r.Connected(now)
			r.wantedAt = 0
		}
	}
}

// obtain returns the record of an address. A new one starts as a copy of that of the node which has advertised the address.
func (t *Table) obtain(address string) *record {
	if r := t.byAddress[address]; r != nil {
		return r
	}
	t.evict(len(t.all) + 1 - MaxRecords - t.addresses.Searches() - t.polled)
	r := new(record)
	if known := t.byAddress[t.addresses.NodeAt(address)]; known != nil {
		*r = record{Peer: known.Peer, node: known.node}
	}
	r.address = address
	t.byAddress[address] = r
	t.all = append(t.all, r)
	return r
}

// evict drops up to n of the oldest records that no message waits for.
func (t *Table) evict(n int) {
	if n <= 0 {
		return
	}
	t.all = slices.DeleteFunc(t.all, func(r *record) bool {
		if n == 0 || r.polled || t.addresses.Searching(r.address) {
			return false
		}
		n--
		delete(t.byAddress, r.address)
		return true
	})
}
