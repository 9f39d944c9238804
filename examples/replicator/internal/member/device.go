package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/spare"
	"railyard/examples/replicator/internal/store"
)

// largest is the most bytes of one record: larger writes are several, which go over the rails beside each other.
const largest = 1 << 20

// operations are the client requests that wait for an answer.
type operations struct {
	mu      sync.Mutex
	next    uint64
	waiting map[uint64]*operation // Owner: mu; at most what the NBD server lets in
	ended   bool                  // Owner: mu
}

type operation struct {
	done    chan error
	look    func() error  // of a read: it reads the store
	reading chan struct{} // Owner: turn, until done has something; closed when the store has been read. nil: that never began

	// Owner: the goroutine that calls look.
	repaired []store.CorruptError // the blocks whose repair the read has waited for
	relapsed time.Time            // when one of them was first found damaged again
}

// retryRead reports whether a read that has found a damaged block should wait for its repair. A repair that does not hold is a failure of
// the disk. The read then goes on only until the member has had the time to step aside, which passes it to the next primary.
func (o *operation) retryRead(block store.CorruptError, cause error, cfg *Config) bool {
	if !slices.Contains(o.repaired, block) {
		o.repaired = append(o.repaired, block)
		return true
	}
	cfg.Watch.Failed(fmt.Errorf("a repair did not hold: %w", cause))
	if o.relapsed.IsZero() {
		o.relapsed = time.Now()
	}
	time.Sleep(cfg.Settings.Beat)
	return time.Since(o.relapsed) < max(cfg.Settings.DiskTimeout, 2*cfg.Settings.Stall)
}

// device is the volume as an nbd.Device.
type device struct{ m *Member }

// Device returns the volume as clients see it, where this member is the primary. Elsewhere every operation ends with nbd.ErrGone.
func (m *Member) Device() nbd.Device { return device{m} }

// begin gives an operation its number.
func (c *operations) begin(look func() error) (uint64, *operation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next++
	o := &operation{done: make(chan error, 1), look: look}
	if c.ended {
		o.done <- replica.ErrNotPrimary
		return c.next, o
	}
	c.waiting[c.next] = o
	return c.next, o
}

func (c *operations) take(op uint64) *operation {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.waiting[op]
	delete(c.waiting, op)
	return o
}

func (c *operations) answer(a replica.Answer) {
	if o := c.take(a.Op); o != nil {
		o.done <- a.Err
	}
}

// read fills the buffer of a read beside everything else.
func (c *operations) read(m *Member, r replica.ReadImage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.waiting[r.Op]
	if o == nil {
		return
	}
	left := make(chan struct{})
	o.reading = left
	m.work.Go(func() {
		err := o.look()
		close(left)
		var damaged *store.CorruptError
		if errors.As(err, &damaged) && o.retryRead(*damaged, err, &m.cfg) {
			m.damaged(*damaged, r.Op, err)
			return
		}
		if err != nil {
			if o := c.take(r.Op); o != nil {
				o.done <- errors.Join(syscall.EIO, err)
			}
		}
		m.tell(replica.ReadDone{Op: r.Op})
	})
}

func (c *operations) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	for op, o := range c.waiting {
		delete(c.waiting, op)
		o.done <- replica.ErrDeposed
	}
}

// wait returns the result of an operation. If ctx ends, it withdraws the operation but still waits, so that nothing of it lands later.
func (d device) wait(ctx context.Context, op uint64, o *operation) error {
	var err error
	select {
	case err = <-o.done:
	case <-ctx.Done():
		d.m.tell(replica.Withdraw{Ops: []uint64{op}})
		err = <-o.done
	}
	switch {
	case errors.Is(err, replica.ErrNotPrimary), errors.Is(err, replica.ErrDeposed), errors.Is(err, replica.ErrExpired):
		return errors.Join(nbd.ErrGone, err)
	case errors.Is(err, replica.ErrRange):
		return errors.Join(syscall.EINVAL, err)
	case errors.Is(err, replica.ErrDamaged):
		return errors.Join(syscall.EIO, err)
	}
	return err
}

// Size implements nbd.Device.
func (d device) Size() int64 { return d.m.cfg.Store.Size() }

// ReadAt implements nbd.Device. It reads into a buffer of its own, which it can abandon to a hung disk when the member steps aside.
func (d device) ReadAt(ctx context.Context, p []byte, offset int64) error {
	buffer := spare.Take(len(p))
	good := 0 // after a repair it goes on where it has stopped
	_, err := d.view(ctx, offset, int64(len(p)), func() error {
		n, err := d.m.cfg.Store.TryRead((*buffer)[good:], offset+int64(good))
		good += n
		return err
	})
	if err == nil {
		copy(p, *buffer)
		spare.Give(buffer)
	}
	return err
}

// Map implements nbd.Mapper, at the granularity of extents.
func (d device) Map(ctx context.Context, offset, length int64) ([]nbd.Segment, error) {
	var segments []nbd.Segment
	_, err := d.view(ctx, offset, length, func() error {
		for at, end := offset, offset+length; at < end; {
			next := nbd.Segment{Length: min(end-at, store.Extent-at%store.Extent), Hole: d.m.cfg.Store.Hole(at / store.Extent)}
			if n := len(segments); n > 0 && segments[n-1].Hole == next.Hole {
				segments[n-1].Length += next.Length
			} else {
				segments = append(segments, next)
			}
			at += next.Length
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return segments, nil
}

// view is View, except that after an error look may still be running.
func (d device) view(ctx context.Context, offset, length int64, look func() error) (*operation, error) {
	op, o := d.m.operations.begin(look)
	d.m.tell(replica.Read{Op: op, Offset: uint64(offset), Length: uint64(length)})
	return o, d.wait(ctx, op, o)
}

// View calls look, which reads a range of the store, under the rules of a client's read. It may call it again after a repair.
func (m *Member) View(ctx context.Context, offset, length int64, look func() error) error {
	o, err := device{m}.view(ctx, offset, length, look)
	if o.reading != nil {
		<-o.reading
	}
	return err
}

// Write replicates w, setting its Op, Sums, Exclusive, Patience and MaxAge.
// The member takes over w.Data, unless a write of at most 1 MiB without Durable fails.
func (m *Member) Write(ctx context.Context, w replica.Write) error {
	w.Exclusive = m.cfg.Clients != nil && m.cfg.Clients.Exclusive()
	if w.Exclusive {
		w.Patience, w.MaxAge = m.cfg.Clients.Patience(w.Writer), clients.MaxAge
	}
	return device{m}.write(ctx, w, w.Data)
}

// WriteAt implements nbd.Device.
func (d device) WriteAt(ctx context.Context, w nbd.Write) error {
	data := w.Keep() // slow members have it later
	return d.write(ctx, replica.Write{Offset: uint64(w.Offset), Length: uint64(len(data)), Durable: w.FUA}, data)
}

// write makes records of a write, and waits for all of them. Data stay as they are.
func (d device) write(ctx context.Context, w replica.Write, data []byte) error {
	if w.Zero || w.Length <= largest {
		op, o := d.m.operations.begin(nil)
		w.Op, w.Data, w.Sums = op, data, store.Sums(data, int64(w.Offset))
		d.m.tell(w)
		return d.wait(ctx, op, o)
	}
	type part struct {
		op uint64
		o  *operation
	}
	var parts []part
	for rest := w.Length; rest > 0; {
		piece := w
		piece.Length = min(rest, largest)
		piece.Data = data[:piece.Length:piece.Length]
		piece.Sums = store.Sums(piece.Data, int64(piece.Offset))
		data = data[piece.Length:]
		op, o := d.m.operations.begin(nil)
		piece.Op = op
		parts = append(parts, part{op, o})
		d.m.tell(piece)
		rest -= piece.Length
		w.Offset += piece.Length
	}
	var list []error
	for _, p := range parts {
		list = append(list, d.wait(ctx, p.op, p.o))
	}
	return errors.Join(list...)
}

// Flush implements nbd.Device.
func (d device) Flush(ctx context.Context) error {
	op, o := d.m.operations.begin(nil)
	d.m.tell(replica.Flush{Op: op})
	return d.wait(ctx, op, o)
}

// Trim implements nbd.Device: what is trimmed is zero, at every member.
func (d device) Trim(ctx context.Context, r nbd.Range) error { return d.WriteZeroes(ctx, r) }

// WriteZeroes implements nbd.Device.
func (d device) WriteZeroes(ctx context.Context, r nbd.Range) error {
	return d.write(ctx, replica.Write{Offset: uint64(r.Offset), Length: uint64(r.Length), Zero: true, Durable: r.FUA}, nil)
}

// Ended implements nbd.Device. Its operations have ended.
func (device) Ended(uint64) {}
