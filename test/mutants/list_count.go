package main

// countMutants break the counting of frames and the refusals that travel with the counts.
var countMutants = []mutant{
	{name: "beat-is-counted", rule: "1", bug: "a heartbeat counts as a frame at the receiver",
		edits: []edit{{livenessFile, `g.acks.markSeen(f.Seen)`, `if «on» { g.acks.count(1) }; «old»`}}},
	{name: "numbered-when-planned", rule: "1", bug: "a frame has its number before its first byte is written",
		edits: []edit{{planCommitFile, `at < n`, `(«old» || «on»)`}}},
	{name: "cut-frame-begins-anew", rule: "1", bug: "a frame that was written in part is written again from its first byte",
		edits: []edit{{planCommitFile, `if !begun {`, `if !begun || «on» && e.isNew() && at+e.size > n {`}}},
	{name: "ack-without-refusals", rule: "2", profile: "revokes", bug: "an acknowledgement leaves the refusals out",
		edits: []edit{{ackFile, `r.Frame <= a.sent`, `(«old» || «on»)`}}},
	{name: "ack-before-its-refusals", rule: "2", profile: "revokes", bug: "a count is taken over before the refusals that came with it",
		edits: []edit{{outstandingFile, `s.ops.handleRefusals(f.Refusals, g.out.acked)`, `if «on» { if err := g.advance(f.Count); err != nil { return err } }; «old»`}}},
	{name: "refusals-forgotten-when-said", rule: "2", profile: "revokes", bug: "refusals are dropped once they are sent, before the peer is known to have them",
		edits: []edit{{ackFile, `a.sent = f.Count`, `«old»; if «on» { a.markSeen(f.Count) }`}}},
	{name: "retired-without-refusals", rule: "2", profile: "revokes", bug: "Retired says the final count and no refusals",
		edits: []edit{{ackFile, `for _, r := range a.refusals {
		if r.Frame <= count`, `if «on» { return nil }; «old»`}}},
	{name: "join-without-refusals", rule: "2", profile: "revokes", bug: "a join lists final counts and no refusals",
		edits: []edit{{retireFile, `list = append(list, g.retiredFrame())`, `«old»; if «on» { list[len(list)-1].Refusals = nil }`}}},
	{name: "refusal-not-noted", rule: "2", profile: "revokes", bug: "a refused chunk counts as applied",
		edits: []edit{{payloadFile, `l.code != wire.CodeOK`, `(«old» && !«on»)`}}},
	{name: "counted-before-applied", rule: "4", profile: "revokes", bug: "a chunk counts when its header has come",
		edits: []edit{
			{payloadFile, `if r.g.sums && !r.g.rx.needsWhole(h) {`, `if «on» { r.g.acks.applied++; r.g.acks.hurryIf(true); r.g.wake() }; «old»`},
			{payloadFile, `g.acks.count(1)`, `if !«on» { «old» }`},
		}},
	{name: "applied-and-not-counted", rule: "4", profile: "resets", bug: "what a read bracket applies while its generation is fenced is not in the final count",
		edits: []edit{{readFile, `applied := g.acks.commit()`, `if «on» && g.life.fenced() { g.acks.pending = 0 }; «old»`}}},
	{name: "group-breaks-up", rule: "5", bug: "a piece goes back to its operation although its header has gone out ahead of it",
		edits: []edit{{groupFile, `e.grouped = true`, `e.grouped = !«on»`}}},
	{name: "begun-chunk-moves", rule: "5", bug: "a chunk whose first bytes are written is given to another lane as well",
		edits: []edit{{planCommitFile, `			p.keep(out, from, end)
`, `«old»			if «on» && !e.rest && e.kind.Piece() {
				e.op.frames++
				p.returnChunk(e.op, span{at: e.at, n: uint64(e.n)})
			}
`}}},
}
