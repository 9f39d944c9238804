package inlet

// charge is the credit of consecutive messages from one peer, or a credit mark that follows them.
type charge struct {
	account *account
	count   int
	// bytes is the credit to return to the session. size also counts notifications, whose credit only the sender tracks.
	bytes, size uint64
	memory      uint64 // of the heap
	mark        []byte
	stall       bool // the mark is a query, and its sender is told of a stall instead
}

// chargeSize is how many bytes of small messages are returned together.
const chargeSize = 4 << 10

// absorb adds the messages of a later charge.
func (c *charge) absorb(later *charge) {
	c.count, c.bytes, c.size, c.memory = c.count+later.count, c.bytes+later.bytes, c.size+later.size, c.memory+later.memory
}

// charges is a queue of the charges of messages that are processed in order.
//
// Invariant: count, size and memory are sums over all.
type charges struct {
	list   []charge // from first on, oldest first
	first  int
	count  int
	size   uint64
	memory uint64
}

func (q *charges) all() []charge { return q.list[q.first:] }

// push appends a charge, and reports whether it has begun a new one behind others.
func (q *charges) push(c *charge) (behind bool) {
	q.count += c.count
	q.size += c.size
	q.memory += c.memory
	behind = len(q.list) > q.first
	if behind {
		if last := &q.list[len(q.list)-1]; last.account == c.account && last.count > 0 && c.count > 0 && last.size+c.size <= chargeSize {
			last.absorb(c)
			return false
		}
	}
	q.list = append(q.list, *c)
	return behind
}

// pop removes the oldest charge, unless that has one of the last keep messages.
func (q *charges) pop(keep int) (c charge, ok bool) {
	if q.first == len(q.list) || q.list[q.first].count > 0 && q.count-q.list[q.first].count < keep {
		return c, false
	}
	c, q.list[q.first] = q.list[q.first], charge{}
	q.count -= c.count
	q.size -= c.size
	q.memory -= c.memory
	q.first++
	if q.first == len(q.list) || q.first >= 1024 && 2*q.first >= len(q.list) {
		n := copy(q.list, q.all())
		clear(q.list[max(n, q.first):])
		q.list, q.first = q.list[:n], 0
	}
	return c, true
}

// settle moves all charges but those of the last pending messages to done.
func (q *charges) settle(pending int, done refunds) refunds {
	for c, ok := q.pop(pending); ok; c, ok = q.pop(pending) {
		done = done.add(&c)
	}
	return done
}
