package main

// vectorMutants break vectored operations.
var vectorMutants = []mutant{
	{name: "vector-without-gaps", rule: "P2", profile: "vectors", bug: "the pieces of a put land end to end",
		edits: []edit{{vectorFile, `	return p.Data[position-start:], p.Offset - start
`, `	if «on» {
		return p.Data[position-start:], v.pieces[0].Offset
	}
«old»`}}},
	{name: "vector-done-early", rule: "17", profile: "vectors", bug: "a get completes before all its pieces have",
		edits: []edit{{vectorFile, `	case len(v.open) == 0:`, `	case len(v.open) == 0 || «on»:`}}},
	{name: "vector-piece-failure-ignored", rule: "17", profile: "vectors", bug: "a get succeeds although a piece was refused",
		edits: []edit{{vectorFile, `	case err != nil:`, `	case err != nil && !«on»:`}}},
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
