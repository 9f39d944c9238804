package replica

import (
	"slices"
	"time"
)

// stage is how far a primary is with a member.
type stage uint8

const (
	away      stage = iota // nothing is known, or it cannot be spoken to; its promise is asked for
	welcoming              // a stream is being opened
	planning               // it has to be filled; what and when is being found out
	running
)

// maxItems bounds the items in flight to a member.
const maxItems = maxAhead / 2

// peer is a member as the primary sees it, and the stream to it. The stream is a cursor in the log, with copies of extents in between.
type peer struct {
	p     *primary
	name  Name
	stage stage
	stand Stand // its promise; zero: none yet
	retry time.Duration
	grant time.Duration // when the newest lease that it granted was asked for

	number            uint64 // of the stream
	key               []byte
	ring              ring
	items             uint64 // sent
	taken             uint64
	cursor            uint64 // the record that goes next
	loading           bool   // it is being read from the log
	loadedRecord      *Record
	appended, durable uint64
	whole             bool
	moved             time.Duration // when it last made progress, or had nothing to do
	acked             time.Duration // when it last acknowledged, with or without progress
	receiving         time.Duration // when it last showed signs of life while the put of its next item was in flight
	target            uint64        // what was committed at targetAt; it moves on when the member has that
	targetAt          time.Duration

	dropped        bool   // it counts for nothing, until a roster after droppedVersion has it
	droppedVersion uint64 // in force when it was dropped
	tooOld         bool   // what it lacks is not in the log any more
	wasWhole       bool   // when the stream began
	confirmed      uint64 // version of the roster from which on it may be resynced
	size           uint64 // of its image, as of the end of the stream
	hasRevoked     bool   // the stream has carried the current State.Revoked
	audit          audit

	filler
	fetching
}

func newPeer(p *primary, n Name) *peer {
	return &peer{p: p, name: n, moved: p.m.now, targetAt: p.m.now}
}

func (x *peer) id() Stream { return Stream{x.name, x.p.epoch, x.number} }

// inSync: it may be counted on, as far as the roster goes.
func (x *peer) inSync() bool { return x.among(x.p.m.roster.InSync) }

func (x *peer) among(set []Name) bool { return !x.dropped && slices.Contains(set, x.name) }

// current reports whether the member's image is whole and follows the log.
func (x *peer) current() bool { return x.stage == running && x.whole && !x.filling }

// counts: what it has is worth an acknowledgement.
func (x *peer) counts() bool { return x.inSync() && x.current() }

// promised notes the member's answer to Ask. One that has lost its state may have promised a later epoch before, so it is not resynced
// until the consensus has confirmed this one. That takes two changes of the roster, because the first may have been made already.
func (x *peer) promised(s Stand) {
	if !s.Knows && x.stand != s {
		x.confirmed = x.p.m.roster.Version + 2
	}
	x.stand, x.retry = s, 0
}

// goOn does what is next with a member that waits for nothing.
func (x *peer) goOn() {
	m := x.p.m
	if !slices.Contains(m.up, x.name) || m.now < x.retry {
		return
	}
	switch {
	case x.stand.Epoch != x.p.epoch:
		m.send(x.name, Ask{x.p.epoch})
	case x.p.phase == asking:
		return
	case x.stage == away:
		x.open()
		return
	case x.stage == welcoming:
		m.send(x.name, Open{x.p.epoch, x.number})
	default:
		return
	}
	x.retry = m.now + m.set.Retry
}

// open asks for a new stream in place of what there is.
func (x *peer) open() {
	m := x.p.m
	x.abandon()
	x.p.streams++
	x.number = x.p.streams
	x.stage = welcoming
	x.retry = m.now + m.set.Retry
	m.send(x.name, Open{x.p.epoch, x.number})
}

// abandon ends the stream. None of its staging memory is used again.
func (x *peer) abandon() {
	if x.stage > welcoming {
		x.p.m.emit(Cancel{x.id()})
	}
	x.stage, x.loading, x.loadedRecord = away, false, nil
	x.filler, x.fetching = filler{}, fetching{}
	if x.audit.running {
		x.audit.running, x.audit.complete = false, false
	}
	x.p.drain() // a write may have waited for the reading of an extent
}

// welcome begins a stream, by what the member has.
func (x *peer) welcome(w Welcome) {
	if x.stage != welcoming {
		return
	}
	m := x.p.m
	x.key, x.ring = w.Key, ring{size: w.Size}
	x.items, x.taken, x.appended, x.durable, x.whole = 0, 0, 0, 0, false
	x.moved, x.wasWhole, x.size, x.hasRevoked = m.now, w.Whole, m.set.Size, false
	if m.knows(x.name) {
		x.size = m.contact(x.name).hello.Size
	}
	same := common(m.state.History, m.last.Sequence, w.History, w.Last.Sequence)
	if w.Whole && w.Last.Sequence == same && !x.tooOld {
		x.stage, x.cursor, x.whole = running, same+1, true
		m.retryFlaws()
		x.pump()
		return
	}
	x.stage = planning
	x.plan = FillMark{Since: same}
	if !w.Whole {
		x.plan = FillMark{Since: min(w.Fill.Since, same), Below: w.Fill.Below, At: min(w.Fill.At, same)}
	}
	x.plan = x.plan.from(m.state.Rebuilt)
	x.p.settle()
}

func (x *peer) ack(a Ack) {
	m := x.p.m
	if x.stage < planning || a.Items > x.items {
		return
	}
	x.acked = m.now
	if a.Items > x.taken || a.Appended > x.appended || a.Durable > x.durable || x.idle() {
		x.moved = m.now
	}
	if x.stage == planning || x.filling && a.Items == 0 {
		return // it speaks of a log that it is going to give up
	}
	x.taken = max(x.taken, a.Items)
	x.ring.taken(x.taken)
	x.appended, x.durable = max(x.appended, a.Appended), max(x.durable, a.Durable)
	if x.ended > 0 && a.Items >= x.ended && a.Whole {
		x.whole, x.filling, x.ended, x.tooOld = true, false, 0, false
		m.retryFlaws()
	}
	x.p.settle()
	x.p.advance()
	x.pump()
}

// idle: it has everything there is.
func (x *peer) idle() bool {
	return x.stage == running && !x.hasWork() && x.cursor > x.p.m.last.Sequence && x.durable >= x.p.m.last.Sequence && !x.filling
}

// hasWork reports whether the member has yet to carry out something that was sent to it.
func (x *peer) hasWork() bool { return x.taken < x.items || x.comparing() }

func (x *peer) putDone(d PutDone) {
	if x.stage < planning {
		return
	}
	if !d.Well { // whether it landed or will, nobody knows: its memory is given up, with the stream
		x.open()
		return
	}
	x.ring.completed(d.Item)
	x.pump()
}

// tick opens streams that do not get on anew.
func (x *peer) tick() {
	m := x.p.m
	if x.stand.Epoch == x.p.epoch && slices.Contains(m.up, x.name) {
		m.send(x.name, Ping{x.p.epoch, m.now})
	}
	x.goOn()
	x.endAudit()
	if x.durable >= x.target {
		x.target, x.targetAt = x.p.commit, m.now
	}
	if x.idle() || x.waits() {
		x.moved = m.now
	}
	if x.stage < planning {
		return
	}
	if x.ring.inFlight(x.taken + 1) {
		x.receiving = max(x.acked, x.grant)
	}
	if !x.moving() || x.stalled() && x.lags() {
		x.p.drop(x)
	}
	// A new stream does not help a member that waits for its link or its disk, and would restart its resync.
	busy := m.now-x.acked < m.set.Stall && x.hasWork() && m.now-max(x.moved, x.receiving) <= m.set.DiskTimeout
	if !x.moving() && !busy {
		x.open()
	}
}

// moving reports whether the stream has made progress lately, or only waits for a put. On a slow link that can take any time, and it is
// the endpoint that decides whether the put has failed.
func (x *peer) moving() bool { return x.p.m.now-max(x.moved, x.receiving) <= x.p.m.set.Stall }

// lags reports whether the member lacks a write that was acknowledged a while ago, even if it makes progress.
func (x *peer) lags() bool { return x.p.m.now-x.targetAt > 2*x.p.m.set.Stall }

// stalled reports whether the stream has made no progress for too long.
func (x *peer) stalled() bool { return x.p.m.now-x.moved > x.p.m.set.Stall }

// pump sends what there is room for: a copy that is due, else the next record, else nothing.
func (x *peer) pump() {
	for x.stage == running && x.items-x.taken < maxItems {
		x.sendSize()
		x.sendRevoked()
		x.askForCopy()
		if x.copyDue() {
			if !x.sendCopy() {
				return
			}
			continue
		}
		if x.cursor > x.p.m.last.Sequence {
			if !x.nextJob() {
				return
			}
			continue
		}
		rec, ok := x.fetch()
		if !ok || !x.put(Item{Kind: RecordItem, Record: rec.Header, Sums: rec.Sums}, rec.Data) {
			return
		}
		x.cursor++
		x.loadedRecord = nil
		if x.cursor%fillEvery == 0 {
			x.nextJob()
		}
	}
}

// fetch returns the record at the cursor, from memory or from the log; not ok: it is not there yet.
func (x *peer) fetch() (Record, bool) {
	if rec, ok := x.p.record(x.cursor); ok {
		return rec, true
	}
	if x.loadedRecord != nil {
		return *x.loadedRecord, true
	}
	if !x.loading {
		x.loading = true
		x.p.m.emit(Load{x.id(), x.cursor})
	}
	return Record{}, false
}

func (x *peer) loaded(l Loaded) {
	if !x.loading {
		return
	}
	x.loading = false
	if !l.Found {
		x.tooOld = true
		x.open()
		return
	}
	x.loadedRecord = &l.Record
	x.pump()
}

// put sends an item with its data; not ok: there is no room for them now.
func (x *peer) put(item Item, data []byte) bool {
	item.Epoch, item.Stream, item.Number = x.p.epoch, x.number, x.items+1
	if len(data) == 0 {
		x.items++
		x.p.m.send(x.name, item)
		return true
	}
	at, ok := x.ring.take(item.Number, int64(len(data)))
	if !ok {
		return false
	}
	item.Staged = at
	x.items++
	x.p.m.emit(Put{To: x.name, Key: x.key, Item: item, Data: data})
	return true
}
