package flow

import (
	"sync/atomic"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/internal/hostapi"
)

// inflow counts what one peer has sent in one session and local actors have not processed.
//
// Owner: Table.inflows, until the endpoint ends. All methods may be called from any goroutine.
type inflow struct {
	from  *endpoint.Endpoint
	peer  hostapi.Endpoint // from, for returning credit
	step  uint64           // see hostapi.Endpoint.ReportStep
	held  atomic.Int64     // bytes of the window
	marks atomic.Int64     // credit marks
	// unnamed is the account of the targets whose names the session does not keep.
	unnamed account
}

// account says where the credit of a message goes back to. That of an interned target is kept with the session's name.
type account struct {
	in    *inflow
	inlet atomic.Pointer[Inlet] // a cache
	// target is set if the peer sends no credit marks, and wants the running total instead.
	target   string
	consumed atomic.Uint64
}

func (t *Table) inflow(from *endpoint.Endpoint) *inflow {
	if in, ok := t.inflows.Load(from); ok {
		return in.(*inflow)
	}
	peer := hostapi.Of(from)
	fresh := &inflow{from: from, peer: peer, step: peer.ReportStep()}
	fresh.unnamed.in = fresh
	in, _ := t.inflows.LoadOrStore(from, fresh)
	if from.Err() != nil { // EndpointDown may have run already
		t.inflows.Delete(from)
	}
	return in.(*inflow)
}

func (t *Table) account(from *endpoint.Endpoint, target *session.Name) *account {
	notes := endpoint.NotesOf(target)
	if notes == nil {
		return &t.inflow(from).unnamed
	}
	if a, ok := notes.Target.Load().(*account); ok {
		return a
	}
	a := &account{in: t.inflow(from)}
	if !a.in.peer.Has(feature.TargetCredit) {
		a.target = target.S
	}
	notes.Target.CompareAndSwap(nil, a)
	return notes.Target.Load().(*account) // ours, or another reader's
}

// lockInlet returns the locked inlet of the account's target.
func (t *Table) lockInlet(a *account, target string) *Inlet {
	if l := a.inlet.Load(); l != nil && l.lock() {
		return l
	}
	l := t.lock(t.node.LocalID(target))
	if a != &a.in.unnamed && l.to.id != deadLetterID {
		a.inlet.Store(l)
	}
	return l
}

// refund returns credit to the peer. No lock may be held.
func (a *account) refund(bytes uint64) {
	a.in.peer.Consumed(bytes)
	if a.target == "" {
		return
	}
	if total, step := a.consumed.Add(bytes), a.in.step; total/step != (total-bytes)/step {
		a.in.peer.ReportTotal(a.target, total)
	}
}

// refunds are settled charges, to be paid once no lock is held.
type refunds []charge

func (r refunds) add(c *charge) refunds {
	if last := len(r) - 1; last >= 0 && c.count > 0 && r[last].count > 0 && r[last].account == c.account {
		r[last].bytes += c.bytes
		return r
	}
	return append(r, *c)
}

func (r refunds) pay() {
	for i := range r {
		if c, in := &r[i], r[i].account.in; c.count > 0 {
			in.held.Add(-int64(c.bytes))
			c.account.refund(c.bytes)
		} else {
			in.marks.Add(-1)
			in.peer.ReturnMark(c.mark)
		}
	}
}

// pressing reports whether so much credit is held that a sender may be waiting for it.
func (in *inflow) pressing() bool {
	return in.held.Load() >= int64(in.step) || in.marks.Load() > 0
}

func (t *Table) anyPressing() bool {
	pressing := false
	t.inflows.Range(func(_, v any) bool {
		pressing = v.(*inflow).pressing()
		return !pressing
	})
	return pressing
}

// Held is what one peer has sent and local actors have not processed.
type Held struct {
	Bytes  uint64
	Actors int
}

// Held returns the unprocessed messages of each peer.
func (t *Table) Held() map[*endpoint.Endpoint]Held {
	t.poll()
	busy, all := t.busyByPeer(), make(map[*endpoint.Endpoint]Held)
	for _, v := range t.inflows.Range {
		in := v.(*inflow)
		all[in.from] = Held{uint64(max(in.held.Load(), 0)), busy[in]}
	}
	return all
}

// Down forgets an endpoint that has ended.
func (t *Table) Down(e *endpoint.Endpoint) { t.inflows.Delete(e) }
