package railtest

import (
	"fmt"
	"runtime"
	"sync"
	"syscall"
	"time"

	"railyard/internal/base/mem"
	"railyard/rail"
	"railyard/rma"
)

// registration is memory that the peer's NIC may write, from address on.
type registration struct {
	address uint64
	buf     []byte
	region  *rma.Region
}

// spentSize is the size of the registration that Spend makes.
const spentSize = 4 << 10

// deregistering takes as long as a driver does. It spins on the real clock: a sleep is too coarse, and would stop a synctest bubble
// in which somebody waits for a mutex.
func deregistering() {
	const duration = 20 * time.Microsecond
	now := func() time.Duration {
		var t syscall.Timeval
		_ = syscall.Gettimeofday(&t) // fails only for a bad pointer
		return time.Duration(t.Nano())
	}
	for start := now(); (now() - start).Abs() < duration; {
		runtime.Gosched()
	}
}

// card is the one-sided half of one end.
type card struct {
	keys *keys
	peer *card

	mu sync.Mutex
	// Owner of the rest: mu.
	over   bool
	memory map[uint32]registration // what the peer may write to
	spent  []uint32
	// posted places are not told as complete yet; failed: the one behind them.
	posted int
	failed error
	told   chan struct{} // capacity 1
}

// write applies a place at the peer, and notes how it ended. The places behind one that failed are lost.
func (c *card) write(p *rma.Place) {
	err := c.peer.apply(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed == nil {
		if c.failed = err; err == nil {
			c.posted++
		}
	}
	signal(c.told)
}

func (c *card) apply(p *rma.Place) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return fmt.Errorf("pipe: the peer's card is gone: %w", errGone)
	}
	memory := c.memory[p.Key].buf
	at := p.Address - c.memory[p.Key].address
	if size := uint64(len(memory)); at > size || uint64(len(p.Source)) > size-at {
		return fmt.Errorf("pipe: key %d: %w", p.Key, rma.ErrAccess)
	}
	if !mem.Copy(memory[at:], p.Source) {
		c.keys.unwritable.Store(c.memory[p.Key].region, true)
		return fmt.Errorf("pipe: key %d has bad memory: %w", p.Key, rma.ErrAccess)
	}
	c.keys.landed.Add(uint64(len(p.Source)))
	return nil
}

// end is the destruction of the queue pair: nothing more lands.
func (c *card) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.over = true
	for _, key := range c.spent {
		c.keys.give(key, spentSize)
	}
	c.spent = nil
}

// cardConn is a connection with cards.
type cardConn struct {
	*Conn
	card *card
}

var _ rail.OneSided = cardConn{}

// withCards gives both ends of a connection a card, where the network has some.
func (n *Network) withCards(near, far *Conn) (a, b rail.Conn) {
	if n.keys == nil {
		return near, far
	}
	one, other := newCard(n.keys), newCard(n.keys)
	one.peer, other.peer = other, one
	near.card, far.card = one, other
	return cardConn{near, one}, cardConn{far, other}
}

func newCard(k *keys) *card {
	return &card{keys: k, memory: make(map[uint32]registration), told: make(chan struct{}, 1)}
}

// Close implements rail.Conn: the card is done too.
func (c cardConn) Close() {
	c.Conn.Close()
	c.card.end()
}

// Expose implements rail.OneSided.
func (c cardConn) Expose(r *rma.Region) (e rail.Exposed, err error) {
	e.Mapping, err = r.Map(func(buf []byte) (func(), error) {
		k := c.card
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.over {
			return nil, errGone
		}
		if _, bad := k.keys.unwritable.Load(r); bad || !mem.Readable(buf) { // a driver cannot pin it
			return nil, syscall.EFAULT
		}
		address, err := k.keys.address(buf)
		if err != nil {
			return nil, err
		}
		key := k.keys.take(len(buf))
		k.memory[key] = registration{address, buf, r}
		e.Key, e.Address, e.FreshAddress = key, address, !k.keys.nic.VirtualAddresses
		return func() {
			deregistering()
			k.mu.Lock()
			delete(k.memory, key)
			k.mu.Unlock()
			k.keys.give(key, len(buf))
		}, nil
	})
	return e, err
}

// Spend implements rail.OneSided.
func (c cardConn) Spend() error {
	c.card.mu.Lock()
	defer c.card.mu.Unlock()
	if c.card.over {
		return errGone
	}
	c.card.keys.spent.Add(1)
	c.card.spent = append(c.card.spent, c.card.keys.take(spentSize))
	return nil
}

// completeLoop tells the link of places that are complete.
func (c *Conn) completeLoop(link rail.Placer) {
	defer c.joined.Done()
	for {
		select {
		case <-c.stop:
			return
		case <-c.card.told:
		}
		c.card.mu.Lock()
		k, failed := c.card.posted, c.card.failed
		c.card.posted = 0
		c.card.mu.Unlock()
		if c.over.Load() {
			return
		}
		var err error
		if failed != nil {
			if err = link.PlaceFailed(k, failed); err == nil {
				return
			}
		} else if k > 0 {
			err = link.Placed(k)
		}
		if err != nil {
			c.failWrite(err)
			return
		}
	}
}

// put writes a plan: before the first byte of a place's frame goes the place.
func (c *Conn) put(g *rma.Gather) (int, error) {
	if len(g.Places) == 0 {
		return c.out.put(g.Bufs...)
	}
	bufs, done := g.Bufs, 0
	for i := -1; i < len(g.Places); i++ {
		end := g.Size()
		if i+1 < len(g.Places) {
			end = g.Places[i+1].At
		}
		var before func()
		if i >= 0 {
			if !mem.Readable(g.Places[i].Source) {
				return done, syscall.EFAULT
			}
			before = func() { c.card.write(&g.Places[i]) }
		}
		if end == done && i < 0 {
			continue
		}
		var piece [][]byte
		piece, bufs = split(bufs, end-done)
		n, err := c.out.putAfter(before, piece...)
		if done += n; err != nil || done < end {
			return done, err
		}
	}
	return done, nil
}

// split cuts buffers after n bytes.
func split(bufs [][]byte, n int) (front, back [][]byte) {
	for len(bufs) > 0 && n > 0 {
		b := bufs[0]
		if len(b) > n {
			return append(front, b[:n]), append([][]byte{b[n:]}, bufs[1:]...)
		}
		front, bufs, n = append(front, b), bufs[1:], n-len(b)
	}
	return front, bufs
}
