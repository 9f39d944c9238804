package program

import (
	"slices"
	"time"
)

// This file is the table's axis of documents: messages that spend time between the wire and the mailbox.

const (
	// shortDocument is large enough to be decoded aside.
	shortDocument = 48 * KiB

	// Each worker gets a batch of jobs batchLead before a node ends. They cross the link in a quarter of that time, and take longer than
	// all of it to decode. Two batches are more than a sender may have in flight without a pause.
	batchJobs, jobSize = 16, MiB
	batchLead          = 500 * ms
)

// documentSample is the cells with documents in the short form of the table. It has each of their shapes, troubles and ends.
var documentSample = []Cell{
	{Shape: Server, Trouble: Slow, End: RestartsEarly, Documents: true},
	{Shape: LongPoll, Trouble: Revived, End: RestartsLate, Documents: true},
	{Shape: Publisher, Trouble: Late, End: RunsOn, Documents: true},
	{Shape: Rounds, Trouble: Absent, End: RunsOn, Documents: true},
	{Shape: Job, Trouble: Replaced, End: RunsOn, Documents: true},
	{Shape: Job, Trouble: SlowLink, End: RunsOn, Documents: true},
	{Shape: Pipeline, Trouble: Hung, End: RunsOn, Documents: true},
	{Shape: Splitter, Trouble: Silent, End: RunsOn, Documents: true},
	{Shape: Master, Trouble: CutOff, End: RunsOn, Documents: true},
	{Shape: Upload, Trouble: Killed, End: RestartsEarly, Documents: true},
	{Shape: Import, Trouble: Stopped, End: RestartsEarly, Documents: true},
	{Shape: Failover, Trouble: Restarted, End: RunsOn, Documents: true},
	{Shape: Dispatcher, Trouble: Stopped, End: RunsOn, Documents: true},
	{Shape: ShortJobs, Trouble: Healthy, End: RestartsEarly, Documents: true},
	{Shape: Archive, Trouble: Stopped, End: RunsOn, Documents: true},
}

// useDocuments turns the messages, calls and replies of a shape's flows into documents.
func (c Cell) useDocuments(flows []Flow) {
	for i := range flows {
		f := &flows[i]
		switch {
		case f.Announce != Unannounced:
			f.Manifest = shortDocument
		case f.Op.Calls() && c.Shape == Import: // the calls that no document may delay
			continue
		case f.Op.Calls():
			f.Size = max(f.Size, shortDocument)
			f.Reply = max(f.Reply, shortDocument)
		case f.Op == Post:
			f.Size = max(f.Size, shortDocument)
		default:
			continue
		}
		f.DecodeRate = jsonRate
	}
}

// addWorkers has the hub exchange documents with the troubled node just before the trouble, and with a healthy node just before its own
// Shutdown. So each end of a session is once the one that leaves.
func (c Cell) addWorkers(p *Program) {
	reachable := !slices.Contains([]Trouble{Late, Absent, SlowLink}, c.Trouble)
	if reachable && c.Shape != Failover && c.Shape != Archive { // those judge which process has a message, and the hub's heap
		p.addWorkersAt(Hub, Troubled, troubleAt)
		p.addWorkersAt(Troubled, Hub, troubleAt)
	}
	if c.End != RunsOn {
		partner := p.addCellNode()
		p.addWorkersAt(Hub, partner, c.endAt())
		p.addWorkersAt(partner, Hub, c.endAt())
	}
}

// addWorkersAt adds a spawned actor, a member of a group and the target of notified puts. Each is busy with documents at the time end.
func (p *Program) addWorkersAt(from, to int, end time.Duration) {
	start := end - batchLead
	for _, member := range []bool{false, true} {
		worker := p.addTarget(Target{Node: to, Behavior: Consumes, Spawned: true, Member: member})
		p.addFlow(Flow{From: from, To: worker, Op: Post, Size: jobSize, Burst: batchJobs, Start: start, DecodeRate: jsonRate})
		p.addFlow(Flow{From: from, To: worker, Op: Post, Size: 100, Start: start + 25*ms, Gap: 50 * ms, Rounds: 9}) // hints
	}
	store := p.addTarget(Target{Node: to, Behavior: Consumes})
	p.addFlow(Flow{From: from, To: store, Op: Put, Size: 64 * KiB, Manifest: 100 * KiB, DecodeRate: jsonRate, Start: end - 2*batchLead,
		Gap: 120 * ms, Rounds: 10, Overlaps: true})
}
