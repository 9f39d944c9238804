package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"time"

	"railyard/examples/replicator/internal/replica"
)

const (
	beat      = 20 * time.Millisecond
	maxAsked  = 8
	maxSteps  = 200_000 // until something must have happened
	firstWord = 8       // bytes of a block that name its writer; the block repeats them
)

// cluster is three members whose stores lose power, and one client, in one goroutine on a clock of their own. The stores' goroutines make
// that no seed is the same world twice.
type cluster struct {
	random  *rand.Rand
	level   replica.Level
	now     time.Duration
	roster  replica.Roster
	members []*member
	blocks  [][]*wrote
	count   uint64 // of operations and their ends: the client's time
	asked   map[uint64]*request
	busy    bool // the client writes
	acked   int
	crashes map[string]int // by who it was
	wrong   string         // what is not as it should be; "": nothing
}

// wrote is a write of one block.
type wrote struct {
	value      uint64
	begun, end uint64 // end 0: nobody knows whether it was carried out
	never      bool
}

// request is an operation that has not been answered.
type request struct {
	at     *member
	blocks []*wrote // of a write
	buffer []byte   // of a read
	begun  uint64
	done   bool
	err    error
}

func newCluster(seed uint64, level replica.Level) *cluster {
	c := &cluster{random: rand.New(rand.NewPCG(seed, 11)), level: level, asked: make(map[uint64]*request),
		crashes: make(map[string]int), blocks: make([][]*wrote, crashSize/Block)}
	names := []replica.Name{"a", "b", "c"}
	c.roster, _ = replica.Found(names)
	for i := range c.blocks {
		c.blocks[i] = []*wrote{{end: 1}}
	}
	c.count = 1
	for _, n := range names {
		m := &member{c: c, name: n, disk: newDisk()}
		c.members = append(c.members, m)
		m.start()
	}
	return c
}

func (c *cluster) fail(format string, args ...any) {
	if c.wrong == "" {
		c.wrong = fmt.Sprintf(format, args...)
	}
}

func (c *cluster) find(n replica.Name) *member {
	for _, m := range c.members {
		if m.name == n {
			return m
		}
	}
	return nil
}

// primary is the one that answers, or nil.
func (c *cluster) primary() *member {
	m := c.find(c.roster.Primary)
	if m == nil || m.core == nil || !m.core.Status().Open {
		return nil
	}
	return m
}

// until lets time pass until something is so, or far too much has happened.
func (c *cluster) until(what string, done func() bool) {
	for n := 0; c.wrong == "" && !done(); n++ {
		if n > maxSteps {
			c.fail("it never came that %s: %+v", what, c.roster)
		}
		c.step()
	}
}

// step has one thing happen.
func (c *cluster) step() {
	c.now += 100 * time.Microsecond
	var ready []*member
	for _, m := range c.members {
		if m.live(); len(m.inbox) > 0 {
			ready = append(ready, m)
		}
	}
	if p := c.find(c.roster.Primary); p == nil || p.core == nil {
		if m := c.members[c.random.IntN(len(c.members))]; m.core != nil {
			c.propose(replica.Command{Epoch: c.roster.Epoch, Primary: m.name})
		}
	}
	if p := c.primary(); p != nil && c.busy && len(c.asked) < maxAsked && c.random.IntN(4) == 0 {
		c.write(p)
	}
	if len(ready) > 0 {
		ready[c.random.IntN(len(ready))].next()
		return
	}
	c.now += beat / 4
}

func (c *cluster) propose(command replica.Command) {
	next, err := c.roster.Apply(command)
	if err != nil {
		return
	}
	c.roster = next
	for _, m := range c.members {
		m.tell(replica.Agreed{Roster: next})
	}
}

// write asks for some blocks to be written, each full of its writer's number, or of zeroes.
func (c *cluster) write(p *member) {
	c.count++
	op, n := c.count, 1+c.random.IntN(4)
	at := c.random.IntN(len(c.blocks) - n + 1)
	zero := c.random.IntN(8) == 0
	r := &request{at: p, begun: op}
	var data []byte
	for i := range n {
		w := &wrote{begun: op}
		if !zero {
			w.value = op<<8 | uint64(i)
			word := le.AppendUint64(nil, w.value)
			data = append(data, bytes.Repeat(word, Block/firstWord)...)
		}
		r.blocks = append(r.blocks, w)
		c.blocks[at+i] = append(c.blocks[at+i], w)
	}
	c.asked[op] = r
	p.tell(replica.Write{Op: op, Offset: uint64(at) * Block, Length: uint64(n) * Block, Zero: zero, Data: data})
}

// answered ends a request.
func (c *cluster) answered(op uint64, err error) {
	r := c.asked[op]
	if r == nil {
		return
	}
	delete(c.asked, op)
	c.count++
	r.done, r.err = true, err
	for _, w := range r.blocks {
		if err == nil {
			w.end = c.count
		} else {
			w.never = never(err)
		}
	}
	if err == nil && len(r.blocks) > 0 {
		c.acked++
	}
}

// readBack reads all blocks through the primary: what was acknowledged is there, and each block is one write's.
func (c *cluster) readBack() {
	for at := uint64(0); at < crashSize; at += Extent {
		var r *request
		for c.wrong == "" && (r == nil || r.err != nil) {
			c.until("a member is the primary", func() bool { return c.primary() != nil })
			p := c.primary()
			if p == nil {
				return
			}
			c.count++
			r = &request{at: p, begun: c.count}
			c.asked[c.count] = r
			p.tell(replica.Read{Op: c.count, Offset: at, Length: Extent})
			c.until("a read is answered", func() bool { return r.done })
		}
		for i := 0; c.wrong == "" && i < Extent; i += Block {
			c.judge(int(at+uint64(i))/Block, r.buffer[i:i+Block], r.begun)
		}
	}
}

// judge looks whether a read that began at a time may have seen this: there is no acknowledged write after the one it saw and before it.
func (c *cluster) judge(block int, content []byte, begun uint64) {
	value, whole := uniform(content)
	if !whole {
		c.fail("block %d is torn", block)
		return
	}
	for _, w := range c.blocks[block] {
		if w.value == value && !w.never && !c.superseded(block, w, begun) {
			return
		}
	}
	c.fail("block %d has %d: an acknowledged write is lost", block, value)
}

func (c *cluster) superseded(block int, w *wrote, begun uint64) bool {
	for _, later := range c.blocks[block] {
		if w.end > 0 && later.begun > w.end && later.end > 0 && later.end < begun {
			return true
		}
	}
	return false
}

// known looks whether a store that was opened again has nothing but whole blocks that somebody wrote.
func (c *cluster) known(s *Store) {
	content := make([]byte, Block)
	for block, list := range c.blocks {
		if err := s.Read(content, int64(block)*Block); err != nil {
			c.fail("block %d cannot be read after the power was off: %v", block, err)
			return
		}
		value, found := uniform(content)
		if !found {
			c.fail("block %d was torn when the power failed", block)
		}
		found = false
		for _, w := range list {
			found = found || w.value == value
		}
		if !found {
			c.fail("block %d has %d, which nobody wrote", block, value)
		}
	}
}

func uniform(content []byte) (value uint64, whole bool) {
	return le.Uint64(content), bytes.Equal(content[firstWord:], content[:len(content)-firstWord])
}

// inSync: everybody is, and has all there is.
func (c *cluster) inSync() bool {
	if len(c.roster.InSync) < len(c.members) || c.primary() == nil || len(c.asked) > 0 {
		return false
	}
	for _, m := range c.members {
		if m.core == nil || len(m.inbox) > 0 || len(m.marks) > 0 || m.core.Status().Last != c.members[0].core.Status().Last {
			return false
		}
	}
	return true
}

// same compares all images.
func (c *cluster) same() {
	var all [3][crashSize]byte
	for i, m := range c.members {
		if err := m.store.Read(all[i][:], 0); err != nil {
			c.fail("%s cannot be read at the end: %v", m.name, err)
		}
		if all[i] != all[0] {
			c.fail("the images of %s and %s differ at the end", m.name, c.members[0].name)
		}
	}
}

func (c *cluster) close() {
	for _, m := range c.members {
		if m.core != nil {
			close(m.slow.off)
			_ = m.store.Close()
		}
	}
}
