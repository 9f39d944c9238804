package main

const checksumOfferFile = "wire/feature/checksums.go"

// sumMutants break the checksums of frames.
var sumMutants = []mutant{
	{name: "sums-dialer-ignores-wish", rule: "26", profile: "flips", bug: "a dialer that wants no checksums ignores the acceptor's wish",
		edits: []edit{{checksumOfferFile, `.Has(checksumsMark)`, `«old» && !«on»`}}},
	{name: "sums-acceptor-ignores-wish", rule: "26", profile: "flips", bug: "an acceptor that wants no checksums offers none",
		edits: []edit{{checksumOfferFile, `	c.Features |= wire.FeatureChecksums
`, `	if wanted || !«on» { «old» }
`}}},
	{name: "unlocked-body-unverified", rule: "26", profile: "flips", bug: "a frame counts as verified whatever its body sums to",
		edits: []edit{{checksumFile, `b[:h.Body]) != nil {`, `b[:h.Body]) != nil && !«on» {`}}},
	{name: "sums-payload-unverified", rule: "26", profile: "flips", bug: "a payload that has landed counts whatever it sums to",
		edits: []edit{{checksumFile, `	if !l.summed || l.dst == nil {
`, `	if !l.summed || l.dst == nil || «on» {
`}}},
	{name: "sums-body-unverified", rule: "26", profile: "flips", bug: "a body that is taken from the buffer is used whatever it sums to",
		edits: []edit{{checksumFile, `!r.g.sums`, `(«old» || «on»)`}}},
	{name: "sums-header-unverified", rule: "26", profile: "flips", bug: "a header is obeyed whatever it sums to",
		edits: []edit{{framesFile, `wire.CheckHead(b); err != nil`, `«old» && !«on»`}}},
	{name: "sums-damaged-frame-counts", rule: "26", profile: "flips", bug: "a payload with a wrong sum ends the generation, and counts",
		edits: []edit{{payloadFile, `if err := l.verify(); err != nil {`, `«old» if «on» { g.acks.count(1) }`}}},
	{name: "sums-session-memory-is-blamed", rule: "4", profile: "flips", bug: "a message that two connections brought damaged is given up",
		edits: []edit{{checksumFile, `	return !errors.As(err, &sum) || sum.Kind == wire.KindChunk
`, `	return !errors.As(err, &sum) || sum.Kind == wire.KindChunk || «on»
`}}},
	{name: "sums-put-gives-up-early", rule: "4", profile: "flips", bug: "a put fails when its bytes have arrived wrong only twice",
		edits: []edit{{"endpoint/session/strikes.go", `count >= maxStrikes`, `«old» || «on» && cold.struck[i].count > 1`}}},
	{name: "sums-damaged-put-ends-at-once", rule: "14", profile: "flips", bug: "a put that keeps arriving damaged is over while more of it is under way",
		edits: []edit{{operationsFile, `o.Kind != Put`, `(«old» || «on»)`}}},
}
