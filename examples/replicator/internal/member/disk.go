package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

// task is an effect on the store, with the bytes that it writes.
type task struct {
	effect replica.Effect
	data   []byte
}

// written is a ticket that is carried out, and what makes it durable.
type written struct {
	ticket uint64
	mark   store.Mark
}

// disk carries tasks out in their order: small records at once, where nothing is before them, all else in a goroutine of its own.
//
// Invariant: its queue is bounded by what the replica.Member has open: Settings.Pending, and the items of one stream.
type disk struct {
	m      *Member
	some   chan struct{}         // tasks; room for one notice
	dead   atomic.Bool           // the member has stopped for good
	broken atomic.Pointer[error] // why no task can be carried out until a restart

	// Owner: who carries a task out: run while it is working, else the turn.
	state stored // as it was saved last
	last  store.Mark

	mu              sync.Mutex
	working         bool              // Owner: mu; run has tasks in hand
	queue           []task            // Owner: mu
	unsynced        []written         // Owner: mu
	carried, synced uint64            // Owner: mu
	differing       []replica.Checked // Owner: mu; taken together with the tickets, which must not overtake them
}

func newDisk(m *Member, state stored) *disk {
	return &disk{m: m, state: state, some: make(chan struct{}, 1)}
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// atOnce is how many bytes of a record are brought to the store in a turn: that takes less time than waking somebody for it.
const atOnce = 64 << 10

// noWait is a context that has ended, for calls that must not block.
var noWait = func() context.Context {
	ctx, done := context.WithCancel(context.Background())
	done()
	return ctx
}()

func (d *disk) do(t task) {
	if d.broken.Load() != nil || d.doAtOnce(t) {
		return
	}
	d.mu.Lock()
	d.queue = append(d.queue, t)
	d.mu.Unlock()
	notify(d.some)
}

// doAtOnce carries out a small record, unless something is before it or the store has no room. Owner: turn.
func (d *disk) doAtOnce(t task) bool {
	if e, record := t.effect.(replica.Append); !record || e.Record.Header.Length > atOnce {
		return false
	}
	d.mu.Lock()
	first := !d.working && len(d.queue) == 0
	d.mu.Unlock()
	if !first {
		return false
	}
	err := d.carryOut(noWait, t)
	if errors.Is(err, context.Canceled) {
		return false
	}
	if err != nil {
		d.m.storeFailed(err)
	}
	return true
}

// reached tells up to which tickets everything is carried out, and durable.
func (d *disk) reached() (carried, synced uint64, differing []replica.Checked) {
	d.mu.Lock()
	defer d.mu.Unlock()
	differing, d.differing = d.differing, nil
	return d.carried, d.synced, differing
}

func (d *disk) run() {
	for {
		d.mu.Lock()
		list := d.queue
		d.queue, d.working = nil, len(d.queue) > 0
		d.mu.Unlock()
		for _, t := range list {
			if err := d.carryOut(d.m.ctx, t); err != nil {
				if d.m.ctx.Err() == nil {
					d.m.storeFailed(err)
				}
				return
			}
		}
		if len(list) > 0 {
			continue
		}
		select {
		case <-d.some:
		case <-d.m.ctx.Done():
			return
		}
	}
}

func (d *disk) carryOut(ctx context.Context, t task) error {
	st := d.m.cfg.Store
	switch e := t.effect.(type) {
	case replica.Append:
		h := e.Record.Header
		mark, err := st.AppendMemory(ctx, store.Record{Epoch: h.Epoch, Sequence: h.Sequence, ID: h.ID,
			Offset: int64(h.Offset), Length: int64(h.Length), Zero: h.Zero, Data: t.data, Sums: e.Record.Sums})
		return d.wrote(e.Ticket, mark, err)
	case replica.Fill:
		mark, err := st.Fill(ctx, int64(e.Extent), e.At, t.data)
		return d.wrote(e.Ticket, mark, err)
	case replica.Clear:
		mark, err := st.FillExtent(ctx, int64(e.Extent), e.At, nil, 0)
		return d.wrote(e.Ticket, mark, err)
	case replica.Inspect:
		return d.inspect(e)
	case replica.Merge:
		return d.merge(ctx, e)
	case replica.Grow:
		// Only a member that has missed the reservation can lack the space. It counts as having a failed disk until there is some.
		// Allocating takes as long as the size demands, so it has no deadline.
		err := d.m.cfg.Watch.Repeat(func() bool { return ctx.Err() != nil }, func() error { return st.Grow(ctx, int64(e.Size)) })
		return d.wrote(e.Ticket, d.last, err)
	case replica.ListData:
		d.list(e.Stream, replica.FillMark{}, func(uint64) []int64 { return st.Occupied() })
		return d.wrote(e.Ticket, d.last, nil)
	case replica.Forget:
		return d.forget()
	case replica.Save:
		return d.save(e)
	case replica.Check:
		return d.check(e)
	default:
		d.query(t.effect)
		return nil
	}
}

// query carries out the effects that only read.
func (d *disk) query(effect replica.Effect) {
	st := d.m.cfg.Store
	switch e := effect.(type) {
	case replica.ReportData:
		d.list(e.Stream, e.Mark, dataSince(st, st.Sequence()))
	case replica.Load:
		r, found, err := st.Load(e.Sequence)
		if err != nil { // the member gets a resync from the image instead
			d.m.cfg.Log.Warn("cannot read a record from the log", zap.Error(err))
			d.m.cfg.Watch.ReadFailed(err)
		}
		d.m.tell(replica.Loaded{Stream: e.Stream, Found: found, Record: replica.Record{Data: r.Data, Header: replica.Header{
			Epoch: r.Epoch, Volume: d.m.cfg.Settings.Volume, Sequence: r.Sequence, ID: r.ID, Zero: r.Zero,
			Offset: uint64(r.Offset), Length: uint64(r.Length)}}})
	}
}

func (d *disk) save(e replica.Save) error {
	base := d.state.Base
	d.state.State = e.State
	data, err := json.Marshal(d.state)
	if err != nil {
		return fmt.Errorf("encoding the member state: %w", err)
	}
	state := store.State{Data: data}
	if e.State.Base != base {
		at := store.Position(e.State.Base)
		state.Reset = &at
	}
	mark, err := d.m.cfg.Store.Save(d.m.ctx, state)
	return d.wrote(e.Ticket, mark, err)
}

// forget discards the council's log.
func (d *disk) forget() error {
	if err := d.m.cfg.Council.Reset(nil); err != nil {
		return err
	}
	d.m.forgetting.Add(-1)
	d.m.nudge(&d.m.roster)
	return nil
}

func (d *disk) wrote(ticket uint64, mark store.Mark, err error) error {
	if err != nil {
		return err
	}
	d.last = mark
	d.mu.Lock()
	d.carried = ticket
	d.unsynced = append(d.unsynced, written{ticket, mark})
	d.mu.Unlock()
	if d.settle(d.m.cfg.Store.Durable()) || d.m.cfg.Settings.Level == replica.LevelB { // elsewhere nobody waits for what is not durable
		d.m.soon()
	}
	return nil
}

// durable has what the store says when more is on the disk, or when it has failed.
func (d *disk) durable(upTo store.Mark, err error) {
	switch {
	case d.m.ctx.Err() != nil:
	case err != nil:
		d.m.storeFailed(err)
	case d.settle(upTo):
		d.m.nudge(&d.m.done)
	}
}

// settle notes up to which ticket everything is durable. It tells whether that is new.
func (d *disk) settle(upTo store.Mark) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.synced
	n := 0
	for ; n < len(d.unsynced) && d.unsynced[n].mark <= upTo; n++ {
		d.synced = d.unsynced[n].ticket
	}
	d.unsynced = slices.Delete(d.unsynced, 0, n)
	return d.synced != before
}
