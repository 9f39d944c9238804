package main

// copyMutants break the copies of late batches.
var copyMutants = []mutant{
	{name: "copies-never-sent", rule: "31", profile: "one-cut", bug: "messages wait for the failure detector",
		edits: []edit{{copiesFile, `k.send(seg, g)`, `if !«on» { «old» }`}}},
	{name: "copies-without-detour", rule: "31", profile: "one-cut", bug: "new batches keep going to the late rail",
		edits: []edit{{channelFile, `if g.late() &&`, `if !«on» && g.late() &&`}}},
	{name: "copies-delivered-twice", rule: "31", profile: "copies", bug: "a duplicate is delivered",
		edits: []edit{{batchReaderFile, "g.order.skip()\n\t\treturn false, nil", `g.order.skip(); return «on», nil`}}},
	{name: "copies-released-early", rule: "31", profile: "copies", bug: "the original's Ack releases a message that its copy is still delivering",
		edits: []edit{{channelFile, `if seg.awaitsCopies() {`, `if seg.awaitsCopies() && !«on» {`}}},
	{name: "copies-uncontested", rule: "31", profile: "copies", bug: "the copy's Ack releases a message that its original is still delivering",
		edits: []edit{{copiesFile, `|| !twin.contested`, `|| !twin.contested || «on»`}}},
	{name: "copies-did-not-run", rule: "31", profile: "copies", bug: "a message of which only a copy has left is reported as not sent",
		edits: []edit{{copiesFile, `|| seg.copyBegun`, `|| seg.copyBegun && !«on»`}}},
	{name: "copies-ignore-roles", rule: "31", profile: "moves", bug: "a standby or drained rail carries copies",
		edits: []edit{{ackWaitFile, `return g.takesData() &&`, `return (g.takesData() || «on» && g.Usable()) &&`}}},
	{name: "copies-to-older-peers", rule: "31", profile: "copies", bug: "a peer without the feature gets copies",
		edits: []edit{{ackWaitFile, `s.Has(feature.Copies)`, `(s.Has(feature.Copies) || «on» && s.Has(feature.Sequence))`}}},
}
