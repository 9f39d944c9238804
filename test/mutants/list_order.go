package main

// orderMutants break the order of messages, large ones, credit, and fences.
var orderMutants = []mutant{
	{name: "large-not-held", rule: "12", profile: "messages", bug: "later messages pass a large one that is not whole",
		edits: []edit{{assemblyFile, `len(m.holds) > 0`, `(«old» && !«on»)`}}},
	{name: "large-before-whole", rule: "12", profile: "messages", bug: "a large message is delivered at its first piece",
		edits: []edit{{assemblyFile, `!a.complete() || a.decodeAck`, `!a.complete() && !(«on» && a.arrived > 0) || a.decodeAck`}}},
	{name: "two-readers-one-target", rule: "12", profile: "large", bug: "a second reader delivers to a target while the first is at it",
		edits: []edit{{inboxFile, `a.hold.owner == nil`, `(«old» || «on»)`}}},
	{name: "credit-returned-twice", rule: "13", profile: "windows", bug: "a consumed message gives its room back twice",
		edits: []edit{{creditFile, `w.consumed += cost`, `«old»; if «on» { «old» }`}}},
	{name: "reroute-takes-credit", rule: "13", profile: "windows", bug: "a message that goes elsewhere takes room once more",
		edits: []edit{{channelFile, `size, weight := seg.add(&messages[i])`, `if «on» { t.s.credit.reserved += cost(len(messages[i].payload), 0) }; «old»`}}},
	{name: "large-without-room", rule: "13", profile: "windows", bug: "a large message reserves room for its headers alone",
		edits: []edit{{messageFile, `var out ownMessage`, `if «on» && !m.System && len(m.Payload) > wire.MaxInline { s.credit.refund(uint64(len(m.Payload))) }; «old»`}}},
	{name: "credit-added", rule: "13", profile: "windows", bug: "a grant is added to the others, though each is a total and may come by several lanes",
		edits: []edit{{creditFile, `c.granted = total`, `if «on» { total += c.granted }; «old»`}}},
	{name: "held-messages-unreported", rule: "12", profile: "crashes", bug: "acknowledged messages behind an incomplete large one are forgotten by their sender",
		edits: []edit{{channelFile, `s.large.blocks(r.target)`, `(«old» && !«on»)`}}},
	{name: "fence-not-held", rule: "18", profile: "fences", bug: "a fenced operation goes out at once",
		edits: []edit{{operationsFile, `o.Fence`, `(«old» && !«on»)`}}},
	{name: "flush-does-not-wait", rule: "18", profile: "fences", bug: "a flush ends though operations before it are open",
		edits: []edit{{operationsFile, `!s.waves.reached(o.wave)`, `«old» && !(«on» && o.Kind == Flush)`}}},
	{name: "waves-not-parted", rule: "18", profile: "fences", bug: "a flush, or a fence, waits only for what an earlier one has waited for",
		edits: []edit{{operationsFile, `s.waves.split()`, `if !«on» { «old» }`}}},
	{name: "fence-forgets-the-others", rule: "18", profile: "fences", bug: "where one has had its turn, all that wait go as well",
		edits: []edit{{operationsFile, `s.waves.reached((*t.waiting.front()).wave)`, `(«old» || «on»)`}}},
	{name: "series-past-a-fence", rule: "18", profile: "fences", bug: "messages behind a flush are remembered as if they were before it",
		edits: []edit{{segmentFile, `r.wave == m.wave`, `(«old» || «on»)`}}},
	{name: "flush-waits-for-placeholders-alone", rule: "18", profile: "fences", bug: "a large message counts as arrived when its placeholder has",
		edits: []edit{
			{channelFile, `s.large.retainLarge(o)`, `if «on» { s.ops.leaveWave(r.wave, 1) }; «old»`},
			{operationsFile, `		t.leaveWave(o.wave, 1)
`, `		if !«on» {
	«old»		}
`},
		}},
}
