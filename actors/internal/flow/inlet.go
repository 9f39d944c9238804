package flow

import (
	"sync"
	"sync/atomic"

	"railyard/endpoint/session"
	"railyard/internal/inbound"
	"railyard/internal/protoactor"
)

// Inlet tracks the credit that the messages of all peers to one local process hold, until it has processed them.
//
// Invariant: count, memory and fixed are sums over charges.
type Inlet struct {
	table     *Table
	footprint footprint
	// placed counts the taken messages that are in the mailbox, or never will be.
	placed atomic.Int64

	mu sync.Mutex
	// Owner of the rest: mu.
	to      *Recipient // nil once the inlet is retired, so that stale references do not pin the actor
	relay   *relay     // nil for a prompt recipient
	taken   int64
	charges []charge // from first on, oldest first
	first   int
	inline  [1]charge // the first backing array of charges
	count   int
	memory  uint64
	fixed   uint64 // the part of memory that is from peers which ignore a pause
	crowd   *checkpoint
	listed  bool // in Table.busy
	heavy   bool // in governor.heavy
	unused  int  // sweeps since the last message
}

// charge is the credit of consecutive messages from one peer, or a credit mark that follows them.
type charge struct {
	account *account
	count   int
	// bytes is the credit to return to the session. size also counts notifications, whose credit only the sender tracks.
	bytes, size uint64
	mark        []byte
}

// chargeSize is how many bytes of small messages are returned together.
const chargeSize = 4 << 10

// checkpoint shows progress in a mailbox that local senders keep long: once ahead more messages have left it, the first placed remote
// ones are processed.
type checkpoint struct {
	placed, ahead int64
	at            protoactor.Position
}

// lock locks the inlet, unless it is retired or its process is gone.
func (l *Inlet) lock() bool {
	l.mu.Lock()
	if l.to == nil || l.to.gone() {
		l.mu.Unlock()
		return false
	}
	l.unused = 0
	return true
}

// take charges messages to the inlet, and reports whether it is time to settle. posted must follow. Called with the lock held.
func (l *Inlet) take(a *account, run []*session.Delivery) (due bool) {
	var total uint64
	for _, d := range run {
		size := uint64(len(d.Payload) + len(d.Headers) + session.MessageOverhead)
		if last := len(l.charges) - 1; last >= l.first && l.charges[last].joins(a, size) {
			c := &l.charges[last]
			c.count, c.bytes, c.size = c.count+1, c.bytes+d.Cost, c.size+size
		} else {
			due = due || last >= l.first
			l.charges = append(l.charges, charge{account: a, count: 1, bytes: d.Cost, size: size})
		}
		total += size
		d.Cost = 0
	}
	l.taken += int64(len(run))
	l.count += len(run)
	memory := total + uint64(len(run))*inbound.MessageMemory
	if l.memory += memory; a.in.fixed {
		l.fixed += memory
	}
	a.in.add(int64(len(run)), int64(total))
	l.list()
	if !l.heavy && l.memory >= l.table.heavyFrom {
		l.heavy = true
		l.table.addHeavy(l)
	}
	return due
}

func (c *charge) joins(a *account, size uint64) bool {
	return c.account == a && c.count > 0 && c.size+size <= chargeSize
}

// weigh returns the process's id and the memory that a pause could free, unless the inlet no longer counts as heavy. Older peers would
// replace theirs, and so keep the others paused for good.
func (l *Inlet) weigh() (id string, memory uint64, heavy bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.heavy = l.memory >= l.table.heavyFrom; !l.heavy {
		return "", 0, false
	}
	return l.to.id, l.memory - l.fixed, true
}

// takeMark puts a credit mark behind the messages so far. Called with the lock held.
func (l *Inlet) takeMark(a *account, mark []byte) {
	l.charges = append(l.charges, charge{account: a, mark: mark})
	a.in.marks.Add(1)
	l.list()
}

func (l *Inlet) list() {
	if !l.listed {
		l.listed = true
		l.table.list(l)
	}
}

// Posted records that n taken messages are in the mailbox, or never will be.
func (l *Inlet) Posted(n int) { l.placed.Add(int64(n)) }

// pending returns an upper bound of the taken messages that are not processed. Called with the lock held.
func (l *Inlet) pending() int {
	n := int(l.taken - l.placed.Load()) // first: a message that is not on its way is in the mailbox, or was
	return n + l.to.unprocessed()
}

// settle moves all charges but those of the last pending messages to done. Called with the lock held.
func (l *Inlet) settle(pending int, done refunds) refunds {
	for ; l.first < len(l.charges); l.first++ {
		c := &l.charges[l.first]
		if c.count > 0 && l.count-c.count < pending {
			break
		}
		l.count -= c.count
		memory := c.size + uint64(c.count)*inbound.MessageMemory
		if l.memory -= memory; c.account.in.fixed {
			l.fixed -= memory
		}
		done = done.add(c)
		*c = charge{}
	}
	switch {
	case l.first == len(l.charges):
		l.charges, l.first = l.charges[:0], 0
	case l.first >= 1024 && 2*l.first >= len(l.charges):
		l.charges, l.first = l.charges[:copy(l.charges, l.charges[l.first:])], 0
	}
	return done
}

// poll settles what has been processed, and reports whether charges remain.
func (l *Inlet) poll(done refunds) (_ refunds, busy bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pending := l.pending()
	switch c := l.crowd; {
	case c != nil:
		at := l.to.position()
		if c.ahead, c.at = c.ahead-at.Since(c.at), at; c.ahead <= 0 {
			pending, l.crowd = min(pending, int(l.taken-c.placed)), nil
		}
	case pending > 1 && pending >= l.count:
		l.crowd = &checkpoint{placed: l.placed.Load(), ahead: int64(l.to.unprocessed()) + 1, at: l.to.position()}
	}
	done = l.settle(pending, done)
	if l.listed = len(l.charges) > 0; !l.listed {
		l.crowd = nil
	}
	return done, l.listed
}

// retire releases the process if the inlet is empty, and the process is gone or has had no messages for a while. It reports whether the
// Inlet takes no more messages.
func (l *Inlet) retire(age int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unused += age; l.to == nil {
		return true
	}
	if l.listed || l.relay != nil && l.relay.running || l.unused < unusedSweeps && !l.to.gone() {
		return false
	}
	l.to, l.relay, l.charges, l.inline[0] = nil, nil, nil, charge{}
	return true
}
