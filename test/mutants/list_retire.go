package main

// retireMutants break what happens when a generation ends and the next one begins.
var retireMutants = []mutant{
	{name: "retire-wait-skipped", rule: "3", profile: "resets", bug: "work goes elsewhere before the peer has said how far it had got",
		edits: []edit{{retireFile, `if !g.life.canSettle() ||`, `if «on» && g.life.countIsFinal() && g.life.peer == nil { g.life.peer = new(finalCount) }; «old»`}}},
	{name: "final-count-too-early", rule: "3", profile: "resets", bug: "the final count is said while a read call is in progress",
		edits: []edit{{retireFile, `g.rx.reading`, `(«old» && !«on»)`}}},
	{name: "final-count-not-taken", rule: "3", profile: "resets", bug: "all that was under way goes elsewhere, whatever the peer had applied",
		edits: []edit{{retireFile, `_ = g.advance(peer.frames)`, `if «on» { peer.frames = g.out.acked }; «old»`}}},
	{name: "batch-rerouted-from-its-start", rule: "3", profile: "messages", bug: "of a batch of which a part was applied that part goes elsewhere, and not the rest",
		edits: []edit{{segmentFile, `	for range seg.released {
`, `«old»		if «on» {
			break
		}
`}}},
	{name: "reroute-forgotten", rule: "3", profile: "messages", bug: "what a settled generation had not delivered is dropped",
		edits: []edit{{retireFile, `g.reroute(peer.rejected)`, `if !«on» { «old» }`}}},
	{name: "up-before-settled", rule: "3", profile: "hasty", bug: "a rail takes work while an older generation of it is open",
		edits: []edit{{laneFile, `l.gens[0] != g`, `(«old» && !«on»)`}}},
	{name: "retired-stranger-forgotten", rule: "3", profile: "joins", bug: "a Retired for an unknown generation is not remembered: it may still join",
		edits: []edit{{retireFile, `l.bar(f.Generation)`, `if !«on» { «old» }`}}},
	{name: "retired-generation-not-compared", rule: "3", profile: "resets", bug: "a Retired for another generation ends the one that is there",
		edits: []edit{{retireFile, `g := l.Find(f.Generation)`, `«old»; if «on» && g == nil { g = l.current }`}}},
	{name: "late-ack-is-a-witness", rule: "6", profile: "large", bug: "an Ack that waited behind deliveries counts as a fresh answer",
		edits: []edit{{outstandingFile, `arrived := g.health.heard`, `«old»; if «on» { arrived = s.now }`}}},
	{name: "suspect-retired-without-witness", rule: "6", profile: "silence", bug: "a suspicion alone retires, though no other lane has answered since",
		edits: []edit{{suspicionFile, `g.suspicion.raise(now, g.health.silentSince(now), cause, g.progress())`, `«old»; if «on» { g.fence(cause); return }`}}},
	{name: "older-join-accepted", rule: "7", profile: "resets", bug: "a join need not be above what was joined or retired on its rail",
		edits: []edit{
			{laneFile, `id <= l.highest || id-l.highest > maxLeap`, `id <= l.highest && !«on» || id > l.highest && id-l.highest > maxLeap`},
			{laneFile, `id < l.highest || !l.mayAttach(id)`, `!«on» && («old»)`},
		}},
	{name: "leaves-with-messages-open", rule: "9", profile: "leaving", bug: "an end calls everything done, though messages of it are not acknowledged",
		edits: []edit{
			{sessionFile, `g.unfinished()`, `(«old» && !«on»)`},
			{sessionFile, `!s.channels.empty()`, `(«old» && !«on»)`},
		}},
	{name: "leaver-serves-new-gets", rule: "9", profile: "readers", bug: "a node that leaves begins further replies, and waits for them",
		edits: []edit{{getFile, `if s.shutdown.leaving {`, `if s.shutdown.leaving && !«on» {`}}},
	{name: "goodbye-counts-the-refused", rule: "9", profile: "goodbyes", bug: "the final counts of a goodbye cover frames whose refusals the peer has not heard",
		edits: []edit{{ackFile, `len(a.refusals) > 0`, `(«old» && !«on»)`}}},
}
