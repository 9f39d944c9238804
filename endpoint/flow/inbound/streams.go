package inbound

// MinStreamWindow is the window that a stream keeps however short memory is, so that a reader always makes progress.
const MinStreamWindow = 4 << 10

// Stream says who answers for a stream's memory.
type Stream struct{ Service, Peer string }

// streams sums the memory that is set aside for streams: their windows and rings.
//
// Invariant: the values of each map add up to total, and none is 0.
type streams struct {
	total             uint64
	byService, byPeer map[string]uint64
}

// ChargeStream changes the memory that is set aside for a stream from one amount to another.
func (b *Budget) ChargeStream(s Stream, from, to uint64) {
	t := &b.streams
	if t.total == 0 { // new maps, because emptied ones keep their memory
		t.byService, t.byPeer = make(map[string]uint64), make(map[string]uint64)
	}
	t.total += to - from
	adjust(t.byService, s.Service, to-from)
	adjust(t.byPeer, s.Peer, to-from)
}

// adjust adds a difference, which wraps around if it is negative.
func adjust(sums map[string]uint64, key string, difference uint64) {
	if sums[key] += difference; sums[key] == 0 {
		delete(sums, key)
	}
}

// StreamRoom returns how much memory is left for a stream, counting the own bytes that are charged to it already. It should take only a
// fraction of that.
//
// All streams may take half of the budget, and those of one service or one peer three eighths. A stream whose reader is not keeping up
// sees limits that are lower by an eighth, so that unread streams leave room for the others. None grows into the reserve for claims.
func (b *Budget) StreamRoom(s Stream, own uint64, draining bool) uint64 {
	t, eighth := &b.streams, b.cfg.Limit/8
	all := 3 * eighth
	if draining {
		all += eighth
	}
	return min(less(all+own, t.total), less(all-eighth+own, max(t.byService[s.Service], t.byPeer[s.Peer])),
		less(b.free(), b.cfg.Limit/claimReserve)/2+own)
}
