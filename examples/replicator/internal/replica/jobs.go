package replica

import (
	"bytes"
	"hash/crc32"
	"slices"
	"time"
)

// fillEvery: where records never end, one extent is copied after so many of them.
const fillEvery = 16

// MaxUpkeep is how many operations of background work may be ahead of a client's request. A member takes its stream in order, so a
// record waits for every copy and CheckItem before it, and each of those may have to read the disk. See also deferred.go.
const MaxUpkeep = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum is the one of Item.Sum.
func Checksum(extent []byte) uint32 { return crc32.Checksum(extent, castagnoli) }

// job is an extent to be copied to a member, or to be compared.
type job struct {
	extent   uint64
	check    bool
	deferred bool // the member may let records overtake the comparison
	repair   bool // out of turn: it says nothing about the progress of a resync
}

// filler copies extents to a member, in between the records of its stream.
//
// Invariant: a copy has exactly the records up to upTo in it, and stands in the stream behind these and before all others that
// touch its extent.
type filler struct {
	plan         FillMark
	filling      bool // from BeginItem to the acknowledgement of EndItem
	work         worklist
	total        int               // of a filling
	reading      bool              // the job's extent is being read: no write touches it
	job          job               // in hand
	repairs      []job             // they go before jobs
	sent         [MaxUpkeep]uint64 // numbers of the latest items that jobs have sent and that keep their place, newest first
	deferred     uint64            // comparisons that were sent as such
	compared     uint64            // how many of those have ended
	content      *Copy             // read, and not sent yet
	upTo         uint64
	ended        uint64 // number of EndItem
	filledMarks  int
	nextFill     time.Duration
	waitingSince time.Duration
}

// waits reports whether the stream is idle because of this primary, and not because of the member.
func (x *peer) waits() bool {
	return x.stage == planning || x.filling && x.taken == x.items && x.ended == 0 && x.cursor > x.p.m.last.Sequence
}

// begin tells a member that it is going to be filled.
func (x *peer) begin() {
	m := x.p.m
	x.stage, x.filling, x.whole = running, true, false
	x.cursor = m.last.Sequence + 1
	x.moved = m.now
	x.put(Item{Kind: BeginItem, At: m.last, Floor: x.p.floor(), Plan: x.plan, History: slices.Clone(m.state.History)}, nil)
	x.work = worklist{awaited: [2]bool{true, true}}
	m.emit(ReportData{x.id(), x.plan})
	x.p.sequence(Write{}) // tells the member the current writer token
}

// repair copies an extent that was found to differ.
func (x *peer) repair(extent uint64) {
	x.putFirst(job{extent: extent, repair: true})
	x.pump()
}

// putFirst adds a job that goes before the worklist.
func (x *peer) putFirst(j job) {
	if x.stage == running && j.extent < x.p.m.set.Size/x.p.m.set.Extent && !slices.Contains(x.repairs, j) {
		x.repairs = append(x.repairs, j)
	}
}

// yields reports whether the next job has to wait, so that no write waits for more than MaxUpkeep of them. Deferred comparisons and
// other jobs take turns, since either kind may use up that limit.
func (x *peer) yields() bool {
	if q := x.p.queue; len(q) > 0 && x.p.copying(q[0]) { // the streams would hold a long write back in turn
		return true
	}
	switch {
	case x.filling: // no write waits for a member that is being filled
		return false
	case x.defersNext():
		return x.taken < x.sent[0] || x.deferred-x.compared >= maxDeferred
	default:
		return x.comparing() || x.taken < x.sent[MaxUpkeep-1]
	}
}

// nextJob begins with the next extent, or ends the filling; false: nothing to do now.
func (x *peer) nextJob() bool {
	m := x.p.m
	if x.reading || x.content != nil || x.filling && x.work.pending() || m.now < x.nextFill {
		return false
	}
	if x.yields() {
		return false
	}
	if x.work.left() == 0 && x.filling && x.ended == 0 {
		x.put(Item{Kind: EndItem}, nil)
		x.ended = x.items
		return true
	}
	switch {
	case len(x.repairs) > 0:
		x.job = x.repairs[0]
	case x.work.left() > 0:
		x.job = job{extent: x.work.first(), check: !x.filling, deferred: x.defersNext()}
	default:
		return false
	}
	at, damaged := m.findFlaw(x.job.extent)
	if damaged && !m.damage[at].tried {
		return false // its repair comes first
	}
	x.reading, x.upTo = true, m.last.Sequence
	m.emit(Inspect{Stream: x.id(), Extent: x.job.extent, Hasty: !damaged})
	return false
}

// extentRead takes the content for the job in hand. Damage that no peer could repair is passed on as such.
func (x *peer) extentRead(extent uint64, c Copy) {
	m := x.p.m
	if !x.reading || extent != x.job.extent {
		return
	}
	x.reading = false
	if c.Bad != 0 && !m.noteFlaw(extent).tried {
		x.p.repair()
	} else {
		x.content = &c
		x.finishJob()
	}
	x.p.drain()
	x.pump()
}

func (x *peer) finishJob() {
	if x.job.repair {
		x.repairs = x.repairs[1:]
	} else {
		x.work.pop()
	}
}

// copyDue reports whether the stream has reached the record after which the copy belongs.
func (x *peer) copyDue() bool { return x.content != nil && x.cursor > x.upTo }

func (x *peer) sendCopy() bool {
	m, c := x.p.m, x.content
	item := Item{Kind: FillItem, Extent: x.job.extent, At: Position{x.p.epoch, x.upTo}}
	var data []byte
	switch {
	case c.Bad != 0:
		item.Kind, item.Copy = PartialItem, c
	case x.job.deferred:
		item = Item{Kind: deferredItem, Extent: x.job.extent, Sum: Checksum(c.Data)}
	case x.job.check:
		item = Item{Kind: CheckItem, Extent: x.job.extent, Sum: Checksum(c.Data)}
	case c.Data[0] == 0 && bytes.Equal(c.Data[1:], c.Data[:len(c.Data)-1]):
		item.Kind = ZeroItem
	default:
		data = c.Data
	}
	if !x.put(item, data) {
		return false
	}
	x.content = nil
	if item.Kind == deferredItem {
		x.deferred++
		return true
	}
	copy(x.sent[1:], x.sent[:])
	x.sent[0] = x.items
	if rate := m.set.FillRate; rate > 0 && data != nil {
		// What was not used since the last beat can be made up for: nothing may come meanwhile at which to look again.
		x.nextFill = max(m.now-m.set.Beat, x.nextFill) + time.Duration(float64(m.set.Extent)/float64(rate)*float64(time.Second))
	}
	if x.job.repair {
		if x.audit.running && c.Bad == 0 && !x.job.check {
			x.audit.repaired++
		}
		return true
	}
	if x.filledMarks++; x.filling && x.filledMarks%m.set.MarkEvery == 0 {
		x.plan.Below, x.plan.At = x.job.extent+1, x.cursor-1
		x.put(Item{Kind: MarkItem, Plan: x.plan}, nil)
	}
	return true
}
