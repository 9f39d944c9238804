package inlet

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"railyard/endpoint/session"
	"railyard/internal/protoactor"
	"railyard/wire"
)

// Inlet tracks the credit that the messages of all peers to one local process hold, until it has processed them.
type Inlet struct {
	table     *Table
	footprint footprint // written under mu, and read only by package prefetch
	// placed counts the taken messages that are in the mailbox, or never will be.
	placed atomic.Int64

	mu sync.Mutex
	// Owner of the rest: mu.
	to      *Recipient // nil once the inlet is retired, so that stale references do not pin the actor
	relay   *relay     // nil for a prompt recipient
	taken   int64
	recent  charges
	inline  [1]charge // the first backing array of recent
	origins origins
	lagging *lagging // nil unless the recipient is a router
	crowd   *checkpoint
	queries *queries
	listed  bool // in Table.busy
	heavy   bool // in governor.heavy
	unused  int  // sweeps since the last message

	lastRequest      int64 // taken, after the last message that had a sender
	lastNotification int64 // taken, after the last notification of a put
}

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
func (l *Inlet) take(a *account, run []*session.Delivery, decoded []uint64) (due bool) {
	// An actor's hooks and queues appear with use, so the footprint is renewed whenever the count of messages doubles.
	if n := uint64(l.taken); n > 1 && bits.Len64(n) != bits.Len64(n+uint64(len(run))) {
		l.footprint = footprintOf(l.to)
	}
	var total charge
	c := charge{account: a, count: 1}
	grown := uint64(0)
	for i, d := range run {
		c.bytes = d.Cost
		c.size = uint64(len(d.Payload) + len(d.Headers) + session.MessageOverhead)
		growth := growthOf(d, decoded[i])
		c.memory, grown = heapSize(d)+growth, grown+growth
		if growth > 0 && d.Owned {
			l.table.governor.decoding.grown.Add(growth)
		}
		due = l.recent.push(&c) || due
		total.size, total.memory = total.size+c.size, total.memory+c.memory
		d.Cost = 0
		l.taken++
		if d.Sender != nil {
			l.lastRequest = l.taken
		}
		if c.bytes == 0 && !d.System { // see session.Delivery.Cost
			l.lastNotification = l.taken
			l.table.noteNotification()
		}
	}
	if grown > 0 {
		a.in.grown.Add(grown)
	}
	a.in.arrived.Add(total.size)
	a.in.add(int64(total.size), int64(total.memory))
	l.list()
	if !l.heavy && l.recent.memory >= l.table.heavyFrom {
		l.heavy = true
		l.table.addHeavy(l)
	}
	return due
}

// queues returns the inlet's charges. Called with the lock held.
func (l *Inlet) queues() []*charges {
	if l.lagging != nil {
		return []*charges{&l.lagging.charges, &l.recent}
	}
	return []*charges{&l.recent}
}

// charged returns the sums of all queues. Called with the lock held.
func (l *Inlet) charged() (sum charges) {
	for _, q := range l.queues() {
		sum.count, sum.size, sum.memory = sum.count+q.count, sum.size+q.size, sum.memory+q.memory
	}
	return sum
}

// weigh returns the process's id and the memory that a pause could free, unless the inlet no longer counts as heavy.
func (l *Inlet) weigh() (id string, memory uint64, heavy bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := l.charged()
	l.heavy = sum.memory >= l.table.heavyFrom
	if !l.heavy {
		return "", 0, false
	}
	return l.to.id, sum.memory, true
}

// takeMark puts a credit mark behind the messages so far. Called with the lock held.
func (l *Inlet) takeMark(a *account, mark []byte) {
	c := charge{account: a, mark: mark}
	if _, query := wire.ParseQuery(mark); query {
		l.takeQuery(c)
	} else {
		l.recent.push(&c)
	}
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

// processed returns a lower bound of the taken messages that are processed. Called with the lock held.
func (l *Inlet) processed() int64 { return l.taken - int64(min(l.charged().count, l.pending())) }

// poll settles what has been processed, and reports whether charges remain.
func (l *Inlet) poll(done refunds) (_ refunds, busy bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.lagging; g != nil {
		done = l.answerQueries(l.settleRouter(done))
		l.trimOrigins()
		l.listed = len(l.recent.all())+len(g.all()) > 0 || l.queries != nil
		return done, l.listed
	}
	pending := l.pending()
	switch c := l.crowd; {
	case c != nil:
		at := l.to.position()
		c.ahead, c.at = c.ahead-at.Since(c.at), at
		if c.ahead <= 0 {
			pending, l.crowd = min(pending, int(l.taken-c.placed)), nil
		}
	case pending > 1 && pending >= l.recent.count:
		l.crowd = &checkpoint{placed: l.placed.Load(), ahead: int64(l.to.unprocessed()) + 1, at: l.to.position()}
	}
	done = l.answerQueries(l.recent.settle(pending, done))
	l.trimOrigins()
	l.listed = len(l.recent.all()) > 0 || l.queries != nil
	if !l.listed {
		l.crowd = nil
	}
	return done, l.listed
}

// retire releases the process if the inlet is empty, and the process is gone or has had no messages for a while. It reports whether the
// Inlet takes no more messages.
func (l *Inlet) retire(age int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unused += age
	if l.to == nil {
		return true
	}
	if l.listed || l.relay != nil && l.relay.queue.Busy() || l.unused < unusedSweeps && !l.to.gone() {
		return false
	}
	if !l.to.gone() {
		l.origins = origins{}
	}
	l.to, l.relay, l.lagging, l.recent, l.inline[0] = nil, nil, nil, charges{}, charge{}
	return true
}
