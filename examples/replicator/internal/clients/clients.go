// Package clients lists the NBD connections of a whole volume. Each node owns its entries, and sends them to the others several times a
// second. The list serves status, eviction and --exclusive. It may be out of date, so the safety of data never depends on it.
package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

const (
	sendEvery  = 250 * time.Millisecond
	staleAfter = 3 * time.Second // the clients of a node that is silent for this long count as gone
	pollEvery  = 20 * time.Millisecond
)

// ErrUnknown is wrapped by the error of Evict if no reachable node has the client.
var ErrUnknown = errors.New("no such client; `replicator status` lists them")

// Client is one connection.
type Client struct {
	Token   uint64 // its writer token
	Node    string
	Address string
	Since   time.Time
	Wrote   bool
	Barred  bool // its writes fail, because it was evicted or another client was writing
}

// ID returns the name by which administrators know the client: the epoch in which it connected, and its number.
func (c *Client) ID() string { return fmt.Sprintf("%d.%d", c.Token<<1>>33, uint32(c.Token)) }

// announcement is what a node sends to the others.
type announcement struct {
	Exclusive bool
	Clients   []Client
	Evict     []uint64 // tokens, for as long as a command waits for their eviction

	heard time.Time
}

// Table is one node's view. It is safe for concurrent use.
type Table struct {
	node      string
	own       bool // this node runs with --exclusive
	exclusive atomic.Bool
	log       *zap.Logger

	mu       sync.Mutex
	local    map[uint64]*Local
	peers    map[string]announcement
	evicting []uint64
	sent     time.Time // zero: there is news
}

// New returns the table of a node.
func New(node string, exclusive bool, log *zap.Logger) *Table {
	t := &Table{node: node, own: exclusive, log: log, local: make(map[uint64]*Local), peers: make(map[string]announcement)}
	t.exclusive.Store(exclusive)
	return t
}

// Exclusive reports whether this node, or one that it hears from, allows only one writer.
func (t *Table) Exclusive() bool { return t.exclusive.Load() }

// Local is a client of this node.
type Local struct {
	table         *Table
	client        Client
	wrote, barred atomic.Bool
}

// Add enters a client of this node. The caller must Remove it.
func (t *Table) Add(token uint64, address string) *Local {
	l := &Local{table: t, client: Client{Token: token, Node: t.node, Address: address, Since: time.Now()}}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.local[token], t.sent = l, time.Time{}
	return l
}

// Remove deletes the entry.
func (l *Local) Remove() {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	delete(l.table.local, l.client.Token)
	l.table.sent = time.Time{}
}

// Wrote records a successful write.
func (l *Local) Wrote() {
	if !l.wrote.Load() {
		l.wrote.Store(true)
	}
}

// Barred reports whether the client's writes must fail.
func (l *Local) Barred() bool { return l.barred.Load() }

// Bar makes all later writes of the connection fail. It stays open: a client that is disconnected would reconnect and compete again.
func (l *Local) Bar(why string) {
	if !l.barred.Swap(true) {
		l.table.log.Warn("refusing a client's writes until it reconnects", zap.String("client", l.client.ID()),
			zap.String("address", l.client.Address), zap.String("reason", why))
	}
}

func (l *Local) snapshot() Client {
	c := l.client
	c.Wrote, c.Barred = l.wrote.Load(), l.barred.Load()
	return c
}

// Outgoing returns the message for the other nodes, or nil if none is due.
func (t *Table) Outgoing() ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.sent) < sendEvery {
		return nil, nil
	}
	t.sent = time.Now()
	t.updateExclusive()
	a := announcement{Exclusive: t.own, Evict: t.evicting}
	for _, l := range t.local {
		a.Clients = append(a.Clients, l.snapshot())
	}
	return json.Marshal(a)
}

// Heard takes another node's message.
func (t *Table) Heard(node string, message []byte) error {
	a := announcement{heard: time.Now()}
	if err := json.Unmarshal(message, &a); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.peers[node] = a
	t.updateExclusive()
	t.evictLocal(a.Evict)
	return nil
}

func (t *Table) updateExclusive() {
	exclusive := t.own
	for _, a := range t.peers {
		exclusive = exclusive || a.Exclusive && time.Since(a.heard) < staleAfter
	}
	t.exclusive.Store(exclusive)
}

func (t *Table) evictLocal(tokens []uint64) {
	for _, token := range tokens {
		if l := t.local[token]; l != nil {
			l.Bar("it was evicted")
			t.sent = time.Time{}
		}
	}
}

// List returns the clients of all reachable nodes, oldest first.
func (t *Table) List() []Client {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []Client
	for _, l := range t.local {
		list = append(list, l.snapshot())
	}
	for a := range maps.Values(t.peers) {
		if time.Since(a.heard) < staleAfter {
			list = append(list, a.Clients...)
		}
	}
	slices.SortFunc(list, func(a, b Client) int { return cmp.Compare(a.Token, b.Token) })
	return list
}

// CanWrite returns when the client was last known to be connected and allowed to write. The time is zero if it is barred or its node is
// silent. Listed is false if no node names it: it has disconnected, or its node runs a release that sends no list.
func (t *Table) CanWrite(token uint64) (asOf time.Time, listed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.local[token]; l != nil {
		if !l.Barred() {
			asOf = time.Now()
		}
		return asOf, true
	}
	for _, a := range t.peers {
		if at := slices.IndexFunc(a.Clients, func(c Client) bool { return c.Token == token }); at >= 0 {
			if !a.Clients[at].Barred && time.Since(a.heard) < staleAfter {
				asOf = a.heard
			}
			return asOf, true
		}
	}
	return asOf, false
}

// Evict bars a client of any node, and returns once that node has confirmed it, or has become unreachable.
func (t *Table) Evict(ctx context.Context, id string) error {
	list := t.List()
	at := slices.IndexFunc(list, func(c Client) bool { return c.ID() == id })
	if at < 0 {
		return fmt.Errorf("%q: %w", id, ErrUnknown)
	}
	token := list[at].Token
	t.mu.Lock()
	t.evicting, t.sent = append(t.evicting, token), time.Time{}
	t.evictLocal(t.evicting)
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		at := slices.Index(t.evicting, token)
		t.evicting = slices.Delete(t.evicting, at, at+1)
	}()
	for {
		if asOf, _ := t.CanWrite(token); asOf.IsZero() {
			return nil
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return fmt.Errorf("%s has not confirmed the eviction: %w", list[at].Node, ctx.Err())
		}
	}
}
