package main

const silenceFile = "endpoint/session/rdma_silence.go"

// silenceMutants break each condition of an early fence, and each step towards it.
var silenceMutants = []mutant{
	{name: "hca-never-tested", rule: "33", profile: "verbs-one-cut", bug: "RDMA writes wait for the failure detector",
		edits: []edit{{sessionFile, `g.hcaTest.noteLate(g)`, `if !«on» { «old» }`}}},
	{name: "hca-ignores-offers", rule: "33", profile: "verbs-one-cut", bug: "replies to gets wait for the failure detector",
		edits: []edit{{silenceFile, `|| it.lendsMemory()`, `«old» && !«on»`}}},
	{name: "hca-ignores-keys", rule: "31", profile: "verbs-new-keys", bug: "a put that needs a key waits for the failure detector",
		edits: []edit{{ackWaitFile, `g.keys.awaited()`, `«old» && !«on»`}}},
	{name: "hca-to-older-peers", rule: "33", profile: "verbs-recalls", bug: "a session without the feature fences early",
		edits: []edit{{silenceFile, `!g.s.Has(feature.EarlyFences)`, `«old» && !«on»`},
			{recallFile, `t.s.Has(feature.EarlyFences)`, `(«old» || «on»)`}}},
	{name: "hca-without-writes", rule: "33", profile: "verbs-messages", bug: "a rail is fenced although a recall moves all its work",
		edits: []edit{{silenceFile, `return it.kind == wire.KindPlaced`, `«old» || «on»`}}},
	{name: "hca-repeats", rule: "33", profile: "verbs-recalls", bug: "each false alarm costs a reconnect",
		edits: []edit{{silenceFile, `g.lane.path.Steady(g.s.now)`, `(«old» || «on»)`}}},
	{name: "hca-of-one-end", rule: "33", profile: "verbs-recalls", bug: "the first test fences",
		edits: []edit{{silenceFile, `case !second:`, `case !second && !«on»:`}}},
	{name: "hca-skips-first-test", rule: "33", profile: "verbs-false-alarms", bug: "lateness alone starts the second test",
		edits: []edit{{silenceFile, `case silent > 0 &&`, `case «on» && !t.second: t.fail(g, true); «old»`}}},
	{name: "hca-skips-second-test", rule: "33", profile: "verbs-false-alarms", bug: "the peer's word is enough",
		edits: []edit{{silenceFile, `case silent >= limit:`, `case silent >= limit, «on» && t.second:`}}},
	{name: "hca-tests-overlap", rule: "33", profile: "verbs-recalls", bug: "one short pause fails both tests",
		edits: []edit{{silenceFile, `case t.step == hcaTestBegins:`, `case t.step == hcaTestBegins && !(«on» && silent >= limit):`}}},
	{name: "hca-behind-bulk", rule: "33", profile: "verbs-congested", bug: "large writes in both directions count as silence",
		edits: []edit{{silenceFile, `t.second && !t.peerConclusive {`, `t.second && !t.peerConclusive && !«on» {`}}},
	{name: "hca-of-a-long-path", rule: "33", profile: "verbs-distant", bug: "a round trip counts as silence",
		edits: []edit{{silenceFile, `least := hcaSilence + 2*g.lane.MinRoundTrip`, `«old»; if «on» { least = hcaSilence }`}}},
	{name: "hca-takes-the-last-rail", rule: "33", profile: "verbs-recalls", bug: "the only usable rail is fenced",
		edits: []edit{{silenceFile, `case other == g:`, `case other == g && !(«on» && second):`}}},
	{name: "hca-yields-to-standby", rule: "33", profile: "verbs-standby", bug: "a rail is fenced beside one that carries no data",
		edits: []edit{{silenceFile, `other.takesData()`, `(«old» || «on»)`}}},
	{name: "hca-resends-at-once", rule: "33", profile: "verbs-recalls", bug: "writes are sent again before the HCA has stopped",
		edits: []edit{{silenceFile, `g.fence(ErrSilentHCAs)`, `«old»; if «on» { g.writes.drain() }`}}},
}
