package outbound

import (
	"bytes"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"railyard/internal/base/cause"
	"railyard/rma"
)

// ErrOverflow means that a message found neither credit nor space in the overflow budget.
var ErrOverflow = cause.Reword(rma.ErrWindowFull, "the node's overflow budget is used up (Config.MaxOverflow)")

// entryOverhead approximates the memory of a queued message beyond its cost in the window.
const entryOverhead = 256

// Budget bounds the memory of the messages that a node has accepted for all its peers. The lobby and all outboxes share it, so it is safe
// for concurrent use.
type Budget struct {
	// overflowed counts what is beyond its peer's maximum window. parked counts the other messages that no session has taken, and unacked
	// those that one has.
	overflowed, parked, unacked pool

	mu       sync.Mutex // makes a check of overflowed or parked and the charge one step, and guards payloads
	payloads map[fingerprint]*payload
}

// pool is an amount of memory that peers share.
type pool struct {
	limit uint64
	used  atomic.Uint64
}

// allows reports whether one peer may hold that much in all, if the pool has to supply more of it. A lone peer may take three eighths of
// the pool. In a crowd each gets an eighth of what is free, so that peers which are dead or slow always leave some to the others.
func (p *pool) allows(total, more uint64) bool {
	free := p.limit - min(p.limit, p.used.Load()+more)
	return total <= max(free-min(free, p.limit/4), free/8)
}

// turnover lets a peer that holds more than its share of a pool replace four fifths of what leaves. Its share falls when other peers
// appear, and a full stop until it has drained could outlast its senders' time limits.
type turnover struct{ upTo uint64 }

// permits reports whether a peer that holds so much may add more. If it does, spend must follow.
func (t *turnover) permits(held, more uint64) bool {
	t.upTo = min(max(t.upTo, held), held+2*more+unackedStep) // what has left long ago may be another peer's by now
	return held+more+more/4 <= t.upTo
}

func (t *turnover) spend(more uint64) { t.upTo -= min(t.upTo, more/4) }

// payload is the body of parked messages. Equal ones are kept once, so a broadcast costs no more for each peer that cannot take it.
type payload struct {
	key   fingerprint
	bytes []byte
	users int
}

type fingerprint struct {
	size int
	sum  uint32
}

// Payloads below minShared are not worth a table entry. The fingerprint covers at most maxSummed bytes, since a lock is held meanwhile.
const (
	minShared = 1 << 10
	maxSummed = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewBudget returns a budget with those limits, in bytes. Parked messages may take twice as much as unacknowledged ones, because a
// sender that cannot wait has nowhere else to put them.
func NewBudget(overflow, unacked uint64) *Budget {
	b := new(Budget)
	b.overflowed.limit, b.parked.limit, b.unacked.limit = overflow, 2*unacked, unacked
	return b
}

// Used returns how many bytes of the overflow budget are in use.
func (b *Budget) Used() uint64 { return b.overflowed.used.Load() }

// Held returns how many bytes parked messages take, and unacknowledged ones as last measured.
func (b *Budget) Held() (parked, unacked uint64) {
	return b.parked.used.Load(), b.unacked.used.Load()
}

// overflow accepts a message at the expense of the overflow budget.
func (b *Budget) overflow(m *Message, address string) (*Accepted, error) {
	size := m.Cost() + entryOverhead
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.Used()+size > b.overflowed.limit {
		return nil, cause.Reword(ErrOverflow, "no credit, and %v", ErrOverflow)
	}
	b.overflowed.used.Add(size)
	a := m.accept(address, m.keepPayload())
	a.overflow = size
	return a, nil
}

// park accepts a message for a peer whose other parked messages have added own bytes. It returns nil if that peer has its share, unless
// force is set or its sender has Expired.
func (b *Budget) park(m *Message, address string, own uint64, force bool) *Accepted {
	key := fingerprint{size: len(m.Payload)}
	if key.size >= minShared {
		key.sum = crc32.Checksum(m.Payload[:min(key.size, maxSummed)], castagnoli)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	p, size := b.payloads[key], m.Cost()+entryOverhead
	if p != nil && bytes.Equal(p.bytes, m.Payload) {
		size -= uint64(key.size)
	} else {
		p = nil
	}
	force = force || m.Wait == Expired && b.parked.used.Load()+size <= b.parked.limit/32*31 // the rest is for senders that cannot wait
	if !force && !b.parked.allows(own+size, size) {
		return nil
	}
	b.parked.used.Add(size)
	if p == nil {
		p = b.addPayload(key, m.keepPayload())
	}
	p.users++
	a := m.accept(address, p.bytes)
	a.shared, a.parked, a.Lent = p, size, false // no session may reuse what others share
	return a
}

// addPayload is called with mu held.
func (b *Budget) addPayload(key fingerprint, data []byte) *payload {
	p := &payload{key: key, bytes: data}
	if key.size >= minShared {
		if len(b.payloads) == 0 { // a new map, because an emptied one keeps its memory
			b.payloads = make(map[fingerprint]*payload)
		}
		b.payloads[key] = p
	}
	return p
}

// release frees what a message holds of the budget, if anything.
func (b *Budget) release(a *Accepted) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.overflowed.used.Add(-a.overflow)
	if p := a.shared; p != nil {
		b.parked.used.Add(-(a.Cost() + entryOverhead - uint64(p.key.size)))
		p.users--
		if p.users == 0 {
			b.parked.used.Add(-uint64(p.key.size))
			if b.payloads[p.key] == p {
				delete(b.payloads, p.key)
			}
		}
	}
	a.overflow, a.parked, a.shared = 0, 0, nil
}
