package main

import (
	"encoding/binary"
	"errors"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// client works on random blocks through whoever it takes for the primary.
type client struct {
	w      *world
	index  int
	target int
	open   []*operation
	done   bool
}

// operation is one of a client's. Its history has an entry for each block.
type operation struct {
	c      *client
	op     uint64
	write  bool
	trim   bool // a write of zeroes
	flush  bool
	off    uint64
	values []uint64
	parts  []*entry
	buffer []byte
	at     *node
	record replica.Position // of a write; zero: none yet
	hard   bool             // a write that has to be on disks
	lost   bool
	over   bool
	err    error
}

// inFlight is how many operations a client has open: twice as many if only reads are left to do, and others do not end.
const inFlight = 3

func newClient(w *world, index int) *client { return &client{w: w, index: index} }

func (c *client) start() {
	c.w.after(c.w.upTo(20*time.Millisecond), func() {
		if c.w.calm {
			c.done = true
			return
		}
		if len(c.open) < 2*inFlight {
			c.work()
		}
		c.start()
	})
}

func (c *client) work() {
	w := c.w
	blocks := w.extents * extent / block
	from := firstBlock + w.rnd.Uint64N(blocks-firstBlock)
	n := 1 + w.rnd.Uint64N(min(4, blocks-from))
	what := w.rnd.IntN(10)
	switch {
	case what < 4 || len(c.open) >= inFlight:
		c.read(from, n)
	case what == 4:
		c.ask(&operation{c: c, flush: true})
	case what == 5:
		c.trim(from, 1+w.rnd.Uint64N(blocks-from))
	default:
		c.write(from, n)
	}
}

func (c *client) write(from, n uint64) *operation { return c.change(from, n, false) }

func (c *client) trim(from, n uint64) *operation {
	c.w.tally.Trims++
	return c.change(from, n, true)
}

func (c *client) change(from, n uint64, trim bool) *operation {
	w := c.w
	o := &operation{c: c, write: true, trim: trim, off: from * block}
	for i := range n {
		w.ops++
		o.values = append(o.values, w.ops)
		o.parts = append(o.parts, w.history(from+i).wrote(w.ops, w.now))
		o.parts[i].trim = trim
	}
	c.ask(o)
	return o
}

func (c *client) read(from, n uint64) *operation {
	o := &operation{c: c, off: from * block, values: make([]uint64, n)}
	for i := range n {
		o.parts = append(o.parts, c.w.history(from+i).reads(c.w.now))
	}
	c.ask(o)
	return o
}

func (o *operation) data() []byte {
	if o.trim {
		return nil
	}
	var data []byte
	for _, v := range o.values {
		data = binary.LittleEndian.AppendUint64(data, v)
		data = binary.LittleEndian.AppendUint64(data, v)
	}
	return data
}

func (c *client) ask(o *operation) {
	w := c.w
	n := w.nodes[c.target]
	if w.chance(0.1) { // another one may be it by now
		n = w.any()
	}
	o.at = n
	w.ops++
	o.op = w.ops
	c.open = append(c.open, o)
	if n.member == nil {
		w.after(10*time.Millisecond, func() { o.answered(replica.ErrNotPrimary, nil) })
		return
	}
	n.asked[o.op] = o
	length := uint64(len(o.values)) * block
	n.awake(func(n *node) {
		switch {
		case o.flush:
			n.step(replica.Flush{Op: o.op})
		case o.write:
			o.hard = w.chance(0.1)
			n.step(replica.Write{Op: o.op, Offset: o.off, Length: length, Durable: o.hard, Zero: o.trim, Data: o.data(),
				Sums: []uint32{uint32(o.op)}})
		default:
			n.step(replica.Read{Op: o.op, Offset: o.off, Length: length})
		}
	})
}

// leave looks for another primary, if the one that is no good is the client's.
func (c *client) leave(n *node) {
	if n.index == c.target {
		c.target = c.w.any().index
	}
}

func (c *client) withdraw() {
	if len(c.open) == 0 {
		return
	}
	o := c.open[c.w.rnd.IntN(len(c.open))]
	for _, n := range c.w.nodes {
		if n.member != nil && n.asked[o.op] != nil {
			n.awake(func(n *node) { n.step(replica.Withdraw{Ops: []uint64{o.op}}) })
		}
	}
}

// answered closes an operation: it was carried out, or never will be, or nobody knows.
func (o *operation) answered(err error, buffer []byte) {
	c, w := o.c, o.c.w
	if o.over {
		return
	}
	o.over, o.err = true, err
	for i, x := range c.open {
		if x == o {
			c.open = append(c.open[:i], c.open[i+1:]...)
			break
		}
	}
	switch {
	case err == nil:
		for i, p := range o.parts {
			if !o.write {
				at := i * block
				p.value = binary.LittleEndian.Uint64(buffer[at:])
				if again := binary.LittleEndian.Uint64(buffer[at+8:]); again != p.value {
					w.violate("block %d is torn: %d and %d", o.off/block+uint64(i), p.value, again)
				}
			}
			o.values[i], p.end, p.ended = p.value, w.now, true
		}
		if o.write {
			w.tally.Acked++
		} else if !o.flush {
			w.tally.Reads++
		}
	case errors.Is(err, replica.ErrNotPrimary), errors.Is(err, replica.ErrCanceled),
		errors.Is(err, replica.ErrDamaged) && w.tally.Rotted+w.tally.ReadErrors > 0, errors.Is(err, replica.ErrRange) && w.tally.Grown > 0:
		if errors.Is(err, replica.ErrCanceled) {
			w.tally.Withdrawn++
		}
		for _, p := range o.parts {
			p.never = true
		}
		c.leave(o.at)
	case errors.Is(err, replica.ErrDeposed):
		w.tally.Unknown++
		for _, p := range o.parts {
			p.never = !o.write
		}
		c.leave(o.at)
	default:
		w.violate("an operation ends with %v", err)
	}
	if w.verbose {
		w.note("client %d at %s: write %v, blocks from %d: %v, %v", c.index, o.at.name, o.write, o.off/block, o.values, err)
	}
}
