package main

// oneSidedMutants break what holds of generations whose cards write into memory.
var oneSidedMutants = []mutant{
	{name: "card-retired-before-drained", rule: "20", profile: "verbs-retires", bug: "a generation is called quiet while its queue pair lives",
		edits: []edit{
			{retireFile, `!g.writes.drained`, `(«old» && !«on»)`},
			{retireFile, `g.exposed.releaseAll()`, `if !«on» { «old» }`},
		}},
	{name: "card-completion-acknowledges", rule: "21", profile: "verbs-cancels", bug: "a put is complete when the card has written its last place, though its reader has counted none",
		edits: []edit{{rdmaWriteFile, `	w.earlyCompletions += k
`, `	if «on» {
		for _, o := range g.s.ops.open.sorted() {
			if o.Kind == Put && o.begun && o.posted == 0 && !o.stopped() && !o.hasUnsent() && len(o.Data) > smallOp {
				g.s.ops.finish(o, nil)
			}
		}
	}
«old»`}}},
	{name: "card-address-reused", rule: "23", profile: "verbs-revokes", bug: "memory is registered under its own address, so a recycled key reaches it again",
		edits: []edit{{"internal/base/iova/iova.go", `			return start, nil
`, `			if «on» {
				return virtual, nil
			}
«old»`}}},
	{name: "card-write-spans-pieces", rule: "23", profile: "verbs", bug: "an RDMA write runs past the end of the piece that its key covers",
		edits: []edit{{rdmaWriteFile, `piece := key.pieceAt(address)`, `«old»; if «on» { piece.Length += key.length }`}}},
	{name: "card-one-key-for-all-pieces", rule: "23", profile: "verbs", bug: "every piece of a region is written with the key of the first",
		edits: []edit{{rdmaKeysFile, `key.pieces == nil`, `(«old» || «on»)`}}},
	{name: "card-kept-over-a-generation", rule: "23", profile: "verbs-retires", bug: "registrations outlive the generation that they were made for",
		edits: []edit{{rdmaExposeFile, `m.Region() != nil`, `(«old» && !«on»)`}}},
	{name: "card-posted-again-unasked", rule: "24", profile: "verbs-revokes", bug: "after an access error other generations post to the region without asking",
		edits: []edit{{rdmaKeysFile, `g.keys.invalidate(regionAccess{o.Region, o.Token})`, `if !«on» { «old» }`}}},
	{name: "card-unpinned-at-its-end", rule: "25", profile: "verbs-cancels", bug: "an operation ends while a card may still read its source",
		edits: []edit{{opFile, `o.posted > 0`, `(«old» && !«on»)`}}},
	{name: "card-abandon-does-not-wait", rule: "25", profile: "verbs-cancels", bug: "the source is given back at once, and the card is cut off later",
		edits: []edit{{cancelFile, `if o.done() {`, `if «on» && o.pins == 0 && !o.done() { t.complete(o) } else «old»`}}},
	{name: "card-canceled-astray", rule: "25", profile: "verbs-astray", bug: "a put is called canceled when our queue pair is destroyed, though the peer's may still apply what is in the network",
		edits: []edit{{opFile, `o.strays > 0`, `(«old» && !«on»)`}}},
	{name: "card-resent-while-hung", rule: "29", profile: "verbs-astray", bug: "RDMA writes are resent although the peer's hung HCA may still apply them",
		edits: []edit{{retireFile, `!g.life.peerQuiet`, `(«old» && !«on»)`}}},
	{name: "card-unfenced-flag-ignored", rule: "29", profile: "verbs-astray", bug: "a final count is taken as proof that the peer's HCA is fenced",
		edits: []edit{{lifecycleFile, `!f.Unfenced`, `(«old» || «on»)`}}},
	{name: "card-kept-over-a-revoke", rule: "P4", profile: "verbs-revokes", bug: "Revoke leaves the memory registered with the card",
		edits: []edit{{regionFile, `	r.unmap()
`, `	if !«on» {
		r.unmap()
	}
`}}},
}
