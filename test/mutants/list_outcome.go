package main

// outcomeMutants break what is reported when a session ends (rule 15).
var outcomeMutants = []mutant{
	{name: "outcome-plain-cause", rule: "15", profile: "endings", bug: "Close fails puts that were sent with the plain cause",
		edits: []edit{{outcomeFile, `		if o.transmitted() || o.Kind == Flush && oldest < o.wave {`,
			`		if (o.transmitted() || o.Kind == Flush && oldest < o.wave) && !(«on» && o.Kind == Put) {`}}},
	{name: "outcome-plain-cause-verbs", rule: "15", profile: "verbs-endings", bug: "Close takes an RDMA write that is not acknowledged for unsent",
		edits: []edit{{outcomeFile, `s.ops.finish(o, unknown)`, `if «on» && o.Kind == Put && o.posted+o.strays > 0 { s.ops.finish(o, cause) }; «old»`}}},
	{name: "outcome-cancel-confirmed", rule: "15", profile: "endings", bug: "Cancel returns nil for a put that the end of its session left unknown",
		edits: []edit{{"rma/op.go", `err := op.Err(); errors.Is(err, ErrOutcomeUnknown) {`,
			`err := op.Err(); errors.Is(err, ErrOutcomeUnknown) && !(«on» && errors.Is(err, ErrEndpointDown)) {`}}},
	{name: "outcome-open-write-ignored", rule: "15", profile: "endings", bug: "work in a write call that is still in progress counts as never sent",
		edits: []edit{{outcomeFile, `g.plan.assumeWritten()`, `if !«on» { «old» }`}}},
	{name: "outcome-message-plain", rule: "15", profile: "endings", bug: "a message that was sent is reported as certainly not delivered",
		edits: []edit{{outcomeFile, `if transmitted &&`, `«old» !«on» &&`}}},
	{name: "outcome-unsent-message-unknown", rule: "15", profile: "endings", bug: "a message that never left is reported as unknown",
		edits: []edit{{outcomeFile, `report(&m, seg.begun)`, `report(&m, seg.begun || «on»)`}}},
	{name: "outcome-unsent-put-unknown", rule: "15", profile: "endings", bug: "a put that never left is reported as unknown",
		edits: []edit{{outcomeFile, `	return o.begun
`, `	return o.begun || «on» && o.Kind == Put
`}}},
	{name: "outcome-flush-plain", rule: "15", profile: "endings", bug: "a flush fails for certain although a put before it may still land",
		edits: []edit{{outcomeFile, `	return oldest
`, `	if «on» {
		return math.MaxUint64
	}
«old»`}}},
}
