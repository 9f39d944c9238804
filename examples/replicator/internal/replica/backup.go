package replica

import (
	"math"
	"slices"
)

// maxAhead bounds the items that wait for one before them: a put may overtake another on a faster rail.
const maxAhead = 1024

// inflow is the stream that comes in. Owner: the Member.
type inflow struct {
	id      Stream
	key     []byte // nil: not registered yet
	next    uint64 // number of the item that is due
	early   map[uint64]Item
	taking  []mark // items whose staging memory is still read
	taken   uint64
	acked   Ack  // as last sent
	unasked bool // it has to be acknowledged whether or not anything has changed

	comparisons comparisons
}

// busy reports whether the disk has work of this stream.
func (in *inflow) busy() bool { return len(in.taking)+len(in.comparisons.running) > 0 }

// promise takes the member over into a later epoch: from here on nothing of an older one lands.
func (m *Member) promise(epoch uint64) uint64 {
	m.stepDown()
	m.closeIn()
	m.state.Promised = epoch
	return m.save()
}

func (m *Member) closeIn() {
	if m.in != nil {
		m.emit(Revoke{m.in.id})
		m.in = nil
	}
}

// askedBy promises a new primary's epoch, unless an older primary may still count on its lease: then it will be asked again.
func (m *Member) askedBy(from Name, ask Ask) {
	switch {
	case ask.Epoch < m.state.Promised:
		m.send(from, Refused{m.state.Promised})
		return
	case !m.state.Identity.settled() || !m.state.vouches() && m.roster.Epoch < ask.Epoch:
		// A replaced disk first regains its share of the consensus, so that it is a full member when it shows as in sync.
		m.deferred = Stream{Peer: from, Epoch: ask.Epoch}
		return
	case ask.Epoch > m.state.Promised:
		m.stepDown() // there is a newer primary, whatever becomes of it
		if ask.Epoch > m.claimed.Epoch {
			m.claimed = Stream{Peer: from, Epoch: ask.Epoch}
		}
		if m.now < m.leased || m.disk.aside { // its answer could make the new primary give way to it
			m.deferred = Stream{Peer: from, Epoch: ask.Epoch}
			return
		}
		m.promise(ask.Epoch)
	}
	answer := held{m.tickets, from, m.standing(ask.Epoch)}
	if n := len(m.held); n == 0 || m.held[n-1] != answer { // the question is repeated for as long as the disk hangs
		m.held = append(m.held, answer)
	}
	m.onDisk(m.synced)
}

func (m *Member) pinged(from Name, ping Ping) {
	switch {
	case ping.Epoch < m.state.Promised:
		m.send(from, Refused{m.state.Promised})
	case ping.Epoch == m.state.Promised && m.state.vouches(): // otherwise it may have forgotten a later promise
		m.leased = m.now + m.set.Lease
		m.send(from, Pong(ping))
	}
}

// opened begins a stream: new memory, and none of an earlier stream's puts lands any more.
func (m *Member) opened(from Name, open Open) {
	if open.Epoch < m.state.Promised {
		m.send(from, Refused{m.state.Promised})
	}
	if open.Epoch != m.state.Promised || m.out != nil {
		return
	}
	if m.in != nil && open.Stream <= m.in.id.Number {
		if open.Stream == m.in.id.Number && m.in.key != nil && m.in.next == 1 {
			m.welcome()
		}
		return
	}
	if m.in != nil && m.in.busy() {
		return // it is asked again; otherwise each new stream would queue more data behind a hung disk
	}
	m.closeIn()
	m.in = &inflow{id: Stream{from, open.Epoch, open.Stream}, next: 1, early: make(map[uint64]Item)}
	m.emit(Register{m.in.id, m.set.Staging})
}

func (m *Member) registered(r Registered) {
	if m.in != nil && m.in.id == r.Stream {
		m.in.key = r.Key
		m.retryFlaws()
		m.welcome()
	}
}

func (m *Member) welcome() {
	in := m.in
	m.send(in.id.Peer, Welcome{Epoch: in.id.Epoch, Stream: in.id.Number, Key: in.key, Size: m.set.Staging,
		Whole: m.whole(), Last: m.last, History: slices.Clone(m.state.History), Fill: m.state.Fill})
	in.unasked = true
	m.acknowledge()
}

// item takes one that has come, and all that waited for it.
func (m *Member) item(from Name, item Item) {
	in := m.in
	if item.Epoch < m.state.Promised {
		m.send(from, Refused{m.state.Promised})
		return
	}
	if in == nil || in.id != (Stream{from, item.Epoch, item.Stream}) || item.Number < in.next || in.early == nil {
		return
	}
	if item.Number >= in.next+maxAhead {
		m.breakOff()
		return
	}
	in.early[item.Number] = item
	for {
		due, ok := in.early[in.next]
		if !ok {
			break
		}
		delete(in.early, in.next)
		in.next++
		if !m.take(due) {
			m.breakOff()
			return
		}
	}
	m.acknowledge()
}

// breakOff gives up a stream that makes no sense. Its memory stays until the next one is opened: puts may be in flight.
func (m *Member) breakOff() {
	m.in.early = nil
	m.send(m.in.id.Peer, Broken{m.in.id.Epoch, m.in.id.Number})
}

// take carries one item out. It reports whether the item can be right.
func (m *Member) take(item Item) bool {
	switch item.Kind {
	case RecordItem:
		return m.takeRecord(item)
	case BeginItem:
		if !m.begin(item) {
			return false
		}
	case ListItem:
		m.emit(ListData{m.ticket(), m.in.id})
	case FillItem:
		if item.Extent >= m.set.Size/m.set.Extent || item.Staged < 0 || item.Staged+int64(m.set.Extent) > m.set.Staging {
			return false
		}
		t := m.ticket()
		m.in.taking = append(m.in.taking, mark{t, item.Number})
		m.mended(item.Extent)
		m.emit(Fill{t, item.Extent, item.At.Sequence, m.in.id, item.Staged})
		return true
	case MarkItem:
		m.state.Fill = item.Plan
		m.save()
	case EndItem:
		m.state.Whole, m.state.Intact, m.state.Lost = true, false, ""
		m.wholeAt = m.save()
	case RevokedItem:
		m.state.Revoked = item.Revoked
		m.save()
	case GuestsItem:
		m.state.Guests = *item.Guests
		m.save()
	case GrowItem:
		if item.Extent > math.MaxInt64/m.set.Extent {
			return false
		}
		m.grow(item.Extent * m.set.Extent)
		m.save() // a ticket to acknowledge the item by, even if the image had grown before
	default:
		if !m.takeExtent(item) {
			return false
		}
	}
	m.in.taking = append(m.in.taking, mark{m.tickets, item.Number})
	return true
}

// takeExtent carries out an item that concerns one extent and has nothing in the staging memory.
func (m *Member) takeExtent(item Item) bool {
	switch {
	case item.Extent >= m.set.Size/m.set.Extent:
		return false
	case item.Kind == CheckItem:
		m.emit(Check{m.ticket(), item.Extent, item.Sum, m.in.id})
	case item.Kind == deferredItem:
		return m.deferComparison(item)
	case item.Kind == ZeroItem:
		m.mended(item.Extent)
		m.emit(Clear{m.ticket(), item.Extent, item.At.Sequence})
	case item.Kind == FetchItem:
		m.emit(Inspect{Ticket: m.ticket(), Stream: m.in.id, Extent: item.Extent, Round: item.Round})
	case item.Kind == PartialItem && item.Copy != nil && uint64(len(item.Copy.Data)) == m.set.Extent:
		m.emit(Merge{Ticket: m.ticket(), Extent: item.Extent, At: item.At.Sequence, Copy: *item.Copy, Current: m.state.Whole})
	default:
		return false
	}
	return true
}

func (m *Member) takeRecord(item Item) bool {
	h := item.Record
	if h.Sequence != m.last.Sequence+1 || h.Epoch < m.last.Epoch || h.Epoch > item.Epoch || h.Volume != m.set.Volume ||
		h.Offset > m.set.Size || h.Length > m.set.Size-h.Offset ||
		item.Staged < 0 || h.Data() > uint64(m.set.Staging) || item.Staged > m.set.Staging-int64(h.Data()) {
		return false
	}
	m.in.comparisons.overtake(h, m.set.Extent)
	m.append(Append{Record: Record{Header: h, Sums: item.Sums}, From: m.in.id, Staged: item.Staged})
	m.in.taking = append(m.in.taking, mark{m.tickets, item.Number})
	return true
}

// begin starts a resync: the log continues where the primary's ends. It returns false to get a new stream, with a full resync.
func (m *Member) begin(item Item) bool {
	m.state.Floor, m.state.Intact = m.floorAt(item)
	m.state.Whole, m.state.Fill, m.state.Filled = false, item.Plan, true
	blind := item.Plan.from(m.state.Rebuilt) != item.Plan // a hole here may stem from a record that the primary has discarded
	if blind {
		m.state.Fill = FillMark{}
	}
	if item.Plan.Since == 0 { // holes are skipped, and so is the time at which they were made
		m.state.Rebuilt = item.At.Sequence
	}
	if !m.state.Intact { // otherwise its own token serves until the next record brings the primary's
		m.state.Writer = tokenAfter(item.At.Epoch)
	}
	m.restartLog(item.At, slices.Clone(item.History))
	if blind {
		return false
	}
	m.emit(ReportData{m.in.id, item.Plan})
	return true
}

// restartLog discards the log, which continues after base, and saves the state. It returns the ticket.
func (m *Member) restartLog(base Position, history History) uint64 {
	m.state.Base, m.state.History = base, history
	m.last, m.appended, m.durable = base, 0, 0
	t := m.save()
	m.appending, m.syncing = []mark{{t, base.Sequence}}, []mark{{t, base.Sequence}}
	return t
}

func (m *Member) checked(c Checked) {
	if m.in != nil && m.in.id == c.Stream {
		m.send(c.Stream.Peer, Differs{c.Stream.Epoch, c.Stream.Number, c.Extent})
	}
}

// acknowledge tells the primary how far the stream is, where that has changed.
func (m *Member) acknowledge() {
	in := m.in
	if in == nil || in.key == nil {
		return
	}
	m.reportComparisons()
	ack := Ack{in.id.Epoch, in.id.Number, in.taken, m.appended, m.durable, m.whole()}
	if ack == in.acked && !in.unasked {
		return
	}
	in.acked, in.unasked = ack, false
	m.send(in.id.Peer, ack)
}
