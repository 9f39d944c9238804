package actors

import (
	"sync/atomic"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/feature"
)

// inflow counts what one peer has sent in one session and local actors have not processed.
//
// Owner: Node.inflows, until the endpoint ends. All methods may be called from any goroutine.
type inflow struct {
	from      *endpoint.Endpoint
	tellEvery uint64
	held      atomic.Int64 // bytes of the window
	marks     atomic.Int64 // credit marks
	// unnamed is the account of the targets whose names the session does not keep.
	unnamed account
}

// account says where the credit of a message goes back to. That of an interned target is kept with the session's name.
type account struct {
	in    *inflow
	inlet atomic.Pointer[inlet] // a cache
	// target is set if the peer sends no credit marks, and wants the running total instead.
	target   string
	consumed atomic.Uint64
}

func (n *Node) inflow(from *endpoint.Endpoint) *inflow {
	if in, ok := n.inflows.Load(from); ok {
		return in.(*inflow)
	}
	fresh := &inflow{from: from, tellEvery: from.TellEvery()}
	fresh.unnamed.in = fresh
	in, _ := n.inflows.LoadOrStore(from, fresh)
	if from.Err() != nil { // EndpointDown may have run already
		n.inflows.Delete(from)
	}
	return in.(*inflow)
}

func (n *Node) account(from *endpoint.Endpoint, target *session.Name) *account {
	notes := endpoint.NotesOf(target)
	if notes == nil {
		return &n.inflow(from).unnamed
	}
	if a, ok := notes.Target.Load().(*account); ok {
		return a
	}
	a := &account{in: n.inflow(from)}
	if !from.Has(feature.TargetCredit) {
		a.target = target.S
	}
	notes.Target.CompareAndSwap(nil, a)
	return notes.Target.Load().(*account) // ours, or another reader's
}

// lockInlet returns the locked inlet of the account's target.
func (n *Node) lockInlet(a *account, target string) *inlet {
	if l := a.inlet.Load(); l != nil && l.lock() {
		return l
	}
	l := n.inlets.lock(n.names.local(target))
	if a != &a.in.unnamed && l.to.id != deadLetterID {
		a.inlet.Store(l)
	}
	return l
}

// refund returns credit to the peer. No lock may be held.
func (a *account) refund(bytes uint64) {
	a.in.from.Consumed(bytes)
	if a.target == "" {
		return
	}
	if total, step := a.consumed.Add(bytes), a.in.tellEvery; total/step != (total-bytes)/step {
		a.in.from.Processed(a.target, total)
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
			in.from.ReturnMark(c.mark)
		}
	}
}

// pressing reports whether so much credit is held that a sender may be waiting for it.
func (in *inflow) pressing() bool {
	return in.held.Load() >= int64(in.tellEvery) || in.marks.Load() > 0
}

func (n *Node) anyPressing() bool {
	pressing := false
	n.inflows.Range(func(_, v any) bool {
		pressing = v.(*inflow).pressing()
		return !pressing
	})
	return pressing
}

// PeerFlow is how full the windows between this node and a peer are.
type PeerFlow struct {
	// Peer is the peer node's address.
	Peer string
	// Out is about messages to the peer.
	Out endpoint.Flow
	// Unprocessed are the bytes of the peer's messages that actors here have not processed; Busy is how many actors
	// had some when it was looked at last.
	Unprocessed uint64
	Busy        int
}

// Flow tells, for each peer that has an endpoint, how full the windows are, in the order of their addresses.
func (n *Node) Flow() []PeerFlow {
	n.inlets.poll()
	busy := n.inlets.busyByPeer()
	var list []PeerFlow
	for _, e := range n.manager().Endpoints() {
		f := PeerFlow{Peer: e.Address(), Out: e.Flow()}
		if v, ok := n.inflows.Load(e); ok {
			in := v.(*inflow)
			f.Unprocessed, f.Busy = uint64(max(in.held.Load(), 0)), busy[in]
		}
		list = append(list, f)
	}
	return list
}

// Overflow returns how many bytes of Config.MaxOverflow are in use.
func (n *Node) Overflow() uint64 { return n.manager().Overflow() }
