package main

// cancelMutants break taking an operation back, and what is told of a put.
var cancelMutants = []mutant{
	{name: "cancel-decided-by-initiator", rule: "14", profile: "cancels", bug: "a put is called canceled without asking the target",
		edits: []edit{{cancelFile, `!o.begun && o.pins == 0`, `(«old» || «on»)`}}},
	{name: "cancel-asked-inside-write", rule: "14", profile: "cancels", bug: "Cancel lists what is begun while a write call is in progress",
		edits: []edit{{cancelFile, `if o.pins == 0 {`, `if o.pins == 0 || «on» {`}}},
	{name: "cancel-lists-first-frame", rule: "14", profile: "cancels", bug: "Cancel names each lane's first frame of the operation, not the last",
		edits: []edit{{outstandingFile, `it.op == op`, `«old» && !(«on» && last > 0)`}}},
	{name: "cancel-lists-one-lane", rule: "14", profile: "cancels", bug: "Cancel names the last frame of the operation on one lane only",
		edits: []edit{{cancelFile, `last > 0 && !g.life.settled`, `«old» && !(«on» && len(c.marks) > 0)`}}},
	{name: "verdict-inside-read", rule: "14", profile: "late-cancels", bug: "the verdict goes out while a read call writes into the memory",
		edits: []edit{{readFile, `mayWrite := r.reading`, `«old» && !«on»`}}},
	{name: "verdict-inside-read-of-group", rule: "14", profile: "groups", bug: "the verdict on a put that lands behind others of its group does not wait for the read call",
		edits: []edit{{payloadFile, `r.next.at(i); l.kind == wire.KindChunk`, `«old» && !«on»`}}},
	{name: "tombstone-not-checked-between-reads", rule: "14", profile: "cancels", bug: "the rest of a canceled chunk lands",
		edits: []edit{{payloadFile, `l.region != nil && s.tombs.has(l.id)`, `(«old» && !«on»)`}}},
	{name: "tombstone-not-checked-at-header", rule: "14", profile: "cancels", bug: "chunks that come behind their Cancel land, as far as they came with their header",
		edits: []edit{
			{payloadFile, `!s.tombs.has(f.Op)`, `(«old» || «on»)`},
			{payloadFile, `case s.tombs.has(l.id):
`, `case s.tombs.has(l.id) && !«on»:
`},
		}},
	{name: "tombstone-dropped-early", rule: "14", profile: "cancels", bug: "a tombstone goes before its generations have passed the operation's last frames",
		edits: []edit{{tombstoneFile, `max(g.acks.applied, g.acks.recalled) < m.Frame`, `(«old» && !«on»)`}}},
	{name: "tombstone-ignores-coming-generation", rule: "14", profile: "joins", bug: "a tombstone does not wait for a generation that is still to join",
		edits: []edit{{tombstoneFile, `l.mayAttach(m.Generation)`, `(«old» && !«on»)`}}},
	{name: "canceled-chunks-rerouted", rule: "14", profile: "cancels", bug: "canceled chunks of a retired lane go out again on another",
		edits: []edit{
			{opFile, `if o.stopped() {`, `if o.stopped() && !(«on» && !o.ended()) {`},
			{opFile, `o.state != opActive`, `«old» && !(«on» && o.state == opCanceling)`},
		}},
	{name: "notified-and-canceled", rule: "14", profile: "notify", bug: "a put whose target has been told is called canceled",
		edits: []edit{{notifyFile, `if p.state == notifyDelivered {`, `if p.state == notifyDelivered && !«on» {`}}},
	{name: "unlocked-store-ignores-cancel", rule: "14", profile: "cancels", bug: "a run of small puts is stored though one is canceled",
		edits: []edit{{pauseFile, `g.storesPlainPuts()`, `(«old» || «on» && !g.s.tombs.empty())`}}},
	{name: "small-put-lands-canceled", rule: "14", profile: "cancels", bug: "a small put is applied though it has been canceled",
		edits: []edit{{smallPutsFile, `!g.storesPlainPuts()`, `(«old» && !(«on» && !g.s.tombs.empty()))`}}},
	{name: "open-limit-forgets-the-given-up", rule: "14", profile: "limits", bug: "operations that the peer has not let go do not count towards the limit",
		edits: []edit{{operationsFile, `t.load() >= s.cfg.MaxOpen`, `«old» && !(«on» && t.open.len() < s.cfg.MaxOpen)`}}},
	{name: "abandoned-called-canceled", rule: "15", profile: "abandons", bug: "an operation whose target could not be asked is called canceled",
		edits: []edit{{cancelFile, `	t.reopen(o)
`, `«old»	if «on» && o.cancel != cancelNone {
		t.finish(o, rma.ErrCanceled)
		return
	}
`}}},
	{name: "ends-inside-a-write", rule: "P3", profile: "abandons", bug: "the source is given back while a write call reads it",
		edits: []edit{{opFile, `o.pins > 0`, `(«old» && !«on»)`}}},
	{name: "half-chunk-not-copied", rule: "P3", profile: "abandons", bug: "what is left of a half-sent chunk is read from a source that was given back",
		edits: []edit{{operationsFile, `!g.tx.writing`, `(«old» && !«on»)`}}},
	{name: "notify-before-whole", rule: "16", profile: "notify", bug: "the target is told at the first chunk",
		edits: []edit{{notifyFile, `p.stored == p.total`, `(«old» || «on»)`}}},
	{name: "notify-record-dropped-early", rule: "16", profile: "notify", bug: "the record of a put is dropped when the target is told, before the initiator lets go",
		edits: []edit{{notifyFile, `	p.total, p.sized = total, true
`, `«old»	if «on» && p.message != nil && p.stored == total {
		n.forget(id)
	}
`}}},
	{name: "forget-never-said", rule: "16", profile: "notify", bug: "the target is never told that it may drop its record of a put",
		edits: []edit{{operationsFile, `o.Notify != nil && o.begun`, `(«old» && !«on»)`}}},
	{name: "forget-too-early", rule: "16", profile: "abandons", bug: "the target drops its record of a put of which frames are still under way",
		edits: []edit{{opFile, `o.frames > 0`, `(«old» && !«on»)`}}},
}
