package main

// vectorMutants break vectored operations.
var vectorMutants = []mutant{
	{name: "vector-without-gaps", rule: "P2", profile: "vectors", bug: "the pieces of a put land end to end",
		edits: []edit{{vectorFile, `	return pieces[0].Data[skip:], pieces[0].Offset + uint64(skip) - position
`, `	if «on» {
		return pieces[0].Data[skip:], v.pieces[0].Offset
	}
«old»`}}},
	{name: "vector-done-early", rule: "17", profile: "vectors", bug: "a get completes before all its pieces have",
		edits: []edit{{vectorFile, `	case len(v.open) == 0:`, `	case len(v.open) == 0 || «on»:`}}},
	{name: "vector-piece-failure-ignored", rule: "17", profile: "vectors", bug: "a get succeeds although a piece was refused",
		edits: []edit{{vectorFile, `	case err != nil:`, `	case err != nil && !«on»:`}}},
	{name: "pack-restarts-piece", rule: "P2", profile: "packs", bug: "the rest of a piece that two packs share lands at its start",
		edits: []edit{{packFile, `		n := min(len(piece.Data)-skip, left)
`, `«old»		if «on» {
			piece.Offset -= uint64(skip)
		}
`}}},
	{name: "pack-ignores-recall", rule: "31", profile: "pack-recalls", bug: "a recalled pack is stored",
		edits: []edit{{unpackFile, `g.acks.discarding()`, `«old» && !«on»`}}},
	{name: "pack-unpinned", rule: "17", profile: "packs", bug: "a canceled get completes while a pack is copied into it",
		edits: []edit{{unpackFile, `		g.pause.forUnpack(&u)`, `		if «on» {
			l.unpin(g.s)
		}
«old»`}}},
}

// faultMutants break the handling of memory that faults.
var faultMutants = []mutant{
	{name: "fault-ends-put-at-once", rule: "P3", profile: "bad-memory", bug: "a put fails while its other chunks still land",
		edits: []edit{{outcomeFile, `	if o.refusedWhole(code) {`, `	if o.refusedWhole(code) || «on» {`}}},
	{name: "fault-not-refused", rule: "P2", profile: "bad-memory", bug: "a payload that could not be stored is acknowledged",
		edits: []edit{{faultFile, `	if l.op != nil {
`, `	if «on» {
		l.code = wire.CodeOK
	}
«old»`}}},
}
