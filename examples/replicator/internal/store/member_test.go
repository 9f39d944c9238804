package store

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// member is a machine with one disk: a replica.Member, and a real Store that carries out what it wants. Owner: the cluster.
type member struct {
	c       *cluster
	name    replica.Name
	disk    *testDisk
	slow    *slow // the disk, in this life
	lost    int   // how often the power has failed
	store   *Store
	core    *replica.Member // nil: it is off
	back    time.Duration   // when it is on again
	ticked  time.Duration
	base    replica.Position
	inbox   []replica.Input
	staging map[replica.Stream][]byte
	marks   []pending
}

// pending is a ticket that is carried out, and where it is durable.
type pending struct {
	ticket uint64
	mark   Mark
	since  time.Duration
}

var memberSettings = replica.Settings{Volume: 3, Size: crashSize, Staging: 3 * Extent, Window: 16 * Block,
	Pending: 32 * Block, Lease: 200 * time.Millisecond, Beat: beat, Retry: 60 * time.Millisecond, Stall: 150 * time.Millisecond, MarkEvery: 2}

func (m *member) start() {
	m.slow = &slow{testDisk: m.disk, gate: make(chan struct{}), off: make(chan struct{})}
	s, err := Open(Config{Disk: m.slow, Volume: 3, Size: crashSize, Log: crashLog})
	if errors.Is(err, errPower) {
		m.lostPower()
		return
	}
	if err != nil {
		m.c.fail("%s does not open its store again: %v", m.name, err)
		return
	}
	m.c.known(s)
	state := replica.State{Whole: true}
	if data := s.State(); len(data) > 0 {
		if err := json.Unmarshal(data, &state); err != nil {
			m.c.fail("%s has a state of its own: %v", m.name, err)
		}
	}
	set := memberSettings
	set.Self, set.Level, set.Seed = m.name, m.c.level, m.c.random.Uint64()|1
	state = state.Start(replica.Startup{Seed: set.Seed, Last: replica.Position(s.Last())})
	core, err := replica.New(set, state, replica.Position(s.Last()), m.c.now)
	if err != nil {
		m.c.fail("%s does not start: %v", m.name, err)
		_ = s.Close()
		return
	}
	m.store, m.core, m.base, m.ticked = s, core, state.Base, m.c.now
	m.slow.ready.Store(true)
	m.inbox, m.marks, m.staging = nil, nil, make(map[replica.Stream][]byte)
	m.tell(replica.Agreed{Roster: m.c.roster})
	for _, o := range m.c.members {
		if o != m && o.core != nil {
			m.tell(replica.Up{Peer: o.name})
			o.tell(replica.Up{Peer: m.name})
		}
	}
}

func (m *member) tell(in replica.Input) {
	if m.core != nil {
		m.inbox = append(m.inbox, in)
	}
}

// dark tells whether the power has failed.
func (m *member) dark() bool {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	return m.disk.dark
}

// failAfter has the power fail after so many operations of the disk.
func (m *member) failAfter(operations int) {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	m.disk.left = operations
}

// live brings what the time brings: power that comes back or is gone, ticks, and what is durable meanwhile.
func (m *member) live() {
	if m.core == nil {
		if m.c.now >= m.back && m.c.wrong == "" {
			m.start()
		}
		return
	}
	if m.dark() {
		m.crash()
		return
	}
	if m.c.now >= m.ticked+beat {
		m.ticked = m.c.now
		m.tell(replica.Tick{})
	}
	if len(m.marks) == 0 {
		return
	}
	if m.c.random.IntN(30) == 0 {
		m.slow.let()
	}
	if m.c.now-m.marks[0].since > beat { // the disk's time is not the cluster's
		if err := m.slow.until(0, func() error { return m.store.Wait(context.Background(), m.marks[0].mark) }); err != nil {
			m.crash()
			return
		}
	}
	durable, ticket := m.store.Durable(), uint64(0)
	for len(m.marks) > 0 && m.marks[0].mark <= durable {
		ticket, m.marks = m.marks[0].ticket, m.marks[1:]
	}
	if ticket > 0 {
		m.tell(replica.Synced{Ticket: ticket})
	}
}

// crash is the end of this life. What a store says about a disk without power is not heard.
func (m *member) crash() {
	c := m.c
	m.failAfter(0) // what the store still wants to do is too late
	close(m.slow.off)
	_ = m.store.Close()
	m.lostPower()
	m.core, m.store, m.inbox, m.marks, m.staging = nil, nil, nil, nil, nil
	for op, r := range c.asked {
		if r.at == m {
			c.answered(op, replica.ErrDeposed)
		}
	}
	for _, o := range c.members {
		o.tell(replica.Down{Peer: m.name})
	}
}

// lostPower leaves of the disk what is left, and counts. It comes to a member that opens its store, too.
func (m *member) lostPower() {
	role := "replica"
	if m.c.roster.Primary == m.name {
		role = "primary"
	}
	m.c.crashes[role]++
	m.lost++
	m.disk.crash(m.c.random)
	m.back = m.c.now + time.Duration(m.c.random.Int64N(int64(400*time.Millisecond)))
}

// next has the member take one input, and carries out what it wants.
func (m *member) next() {
	in := m.inbox[0]
	m.inbox = m.inbox[1:]
	for _, e := range m.core.Step(m.c.now, in) {
		if err := m.carryOut(e); errors.Is(err, errPower) || errors.Is(err, ErrFailed) {
			m.crash()
			return
		} else if err != nil {
			m.c.fail("%s cannot carry out %T: %v", m.name, e, err)
			return
		}
	}
}

func (m *member) carryOut(effect replica.Effect) error {
	c := m.c
	switch e := effect.(type) {
	case replica.Send:
		c.find(e.To).tell(replica.Delivered{From: m.name, Message: e.Message})
	case replica.Put:
		m.put(e)
	case replica.Register:
		m.staging[e.Stream] = make([]byte, e.Size)
		m.tell(replica.Registered{Stream: e.Stream, Key: []byte{1}})
	case replica.Revoke:
		delete(m.staging, e.Stream)
	case replica.ReadImage:
		if r := c.asked[e.Op]; r != nil {
			r.buffer = make([]byte, e.Length)
			if err := m.store.Read(r.buffer, int64(e.Offset)); err != nil {
				return err
			}
		}
		m.tell(replica.ReadDone{Op: e.Op})
	case replica.Answer:
		c.answered(e.Op, e.Err)
	case replica.Propose:
		c.propose(e.Command)
	case replica.Cancel, replica.Admit: // puts are over at once
	default:
		return m.change(effect)
	}
	return nil
}

// put lands at once, whole, or not at all.
func (m *member) put(e replica.Put) {
	stream := replica.Stream{Peer: m.name, Epoch: e.Item.Epoch, Number: e.Item.Stream}
	to := m.c.find(e.To)
	memory := to.staging[stream]
	if memory != nil {
		copy(memory[e.Item.Staged:], e.Data)
		to.tell(replica.Delivered{From: m.name, Message: e.Item})
	}
	m.tell(replica.PutDone{Stream: replica.Stream{Peer: e.To, Epoch: e.Item.Epoch, Number: e.Item.Stream},
		Item: e.Item.Number, Well: memory != nil})
}

// change carries out what is for the store.
func (m *member) change(effect replica.Effect) error {
	ctx := context.Background()
	switch e := effect.(type) {
	case replica.Append:
		h, data := e.Record.Header, e.Record.Data
		if e.From != (replica.Stream{}) {
			data = m.staging[e.From][e.Staged:][:h.Data()]
		}
		return m.carried(e.Ticket, func() (Mark, error) {
			return m.store.AppendMemory(ctx, Record{Epoch: h.Epoch, Sequence: h.Sequence, ID: h.ID, Offset: int64(h.Offset),
				Length: int64(h.Length), Zero: h.Zero, Data: data})
		})
	case replica.Fill:
		data := m.staging[e.From][e.Staged:][:Extent]
		return m.carried(e.Ticket, func() (Mark, error) { return m.store.Fill(ctx, int64(e.Extent), e.At, data) })
	case replica.Clear:
		return m.carried(e.Ticket, func() (Mark, error) { return m.store.FillExtent(ctx, int64(e.Extent), e.At, nil, 0) })
	case replica.Save:
		data, err := json.Marshal(e.State)
		if err != nil {
			return err
		}
		state := State{Data: data}
		if e.State.Base != m.base {
			at := Position(e.State.Base)
			state.Reset, m.base = &at, e.State.Base
		}
		return m.carried(e.Ticket, func() (Mark, error) { return m.store.Save(ctx, state) })
	default:
		return m.look(effect)
	}
}

func (m *member) carried(ticket uint64, do func() (Mark, error)) error {
	var mark Mark
	err := m.slow.until(time.Millisecond, func() (err error) {
		mark, err = do()
		return err
	})
	if err == nil {
		m.marks = append(m.marks, pending{ticket, mark, m.c.now})
		m.tell(replica.Carried{Ticket: ticket})
	}
	return err
}

// look carries out what only reads the store.
func (m *member) look(effect replica.Effect) error {
	switch e := effect.(type) {
	case replica.Check:
		sum, err := m.store.Sum(int64(e.Extent))
		if err == nil && sum != e.Sum {
			m.tell(replica.Checked{Stream: e.Stream, Extent: e.Extent})
		}
		m.tell(replica.Carried{Ticket: e.Ticket})
		return err
	case replica.ReportData:
		var list []uint64
		for _, x := range m.store.Dirty(min(e.Mark.At, e.Mark.Since)) {
			list = append(list, uint64(x))
		}
		m.tell(replica.Dirtied{Stream: e.Stream, Extents: list})
	case replica.Load:
		r, found, err := m.store.Load(e.Sequence)
		if err != nil {
			return err
		}
		m.tell(replica.Loaded{Stream: e.Stream, Found: found, Record: replica.Record{Data: r.Data, Header: replica.Header{Epoch: r.Epoch,
			Volume: 3, Sequence: r.Sequence, ID: r.ID, Zero: r.Zero, Offset: uint64(r.Offset), Length: uint64(r.Length)}}})
	case replica.Inspect:
		data := make([]byte, Extent)
		if err := m.store.Read(data, int64(e.Extent)*Extent); err != nil {
			return err
		}
		m.tell(replica.Inspected{Inspect: e, Copy: replica.Copy{Data: data}})
	case replica.Spent: // each write has memory of its own here
	default:
		m.c.fail("unknown effect %T", effect)
	}
	return nil
}

// never tells whether an operation that ended so cannot have been carried out.
func never(err error) bool {
	return errors.Is(err, replica.ErrNotPrimary) || errors.Is(err, replica.ErrCanceled) || errors.Is(err, replica.ErrRange)
}
