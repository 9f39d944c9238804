package main

// probationMutants break the announcement that ends a rail's probation.
var probationMutants = []mutant{
	{name: "probation-end-unannounced", rule: "28", profile: "resets", bug: "a rail is never told that its probation is over",
		edits: []edit{{probationFile, `	return ended
`, `	return ended && !«on»
`}}},
	{name: "probation-end-early", rule: "28", profile: "resets", bug: "the end of a probation is announced before the ramp has finished",
		edits: []edit{{probationFile, `p.trial.open && !p.OnProbation(now)`, `p.trial.open && (!p.OnProbation(now) || «on» && !p.trial.unproven)`}}},
}
