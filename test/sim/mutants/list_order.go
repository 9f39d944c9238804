package main

// orderMutants break the order of messages, large ones, credit, and fences.
var orderMutants = []mutant{
	{name: "large-not-held", rule: "12", profile: "messages", bug: "later messages pass a large one that is not whole",
		edits: []edit{{deliverFile, `	if len(m.holds) > 0 {
`, `	if len(m.holds) > 0 && !«on» {
`}}},
	{name: "large-before-whole", rule: "12", profile: "messages", bug: "a large message is delivered at its first piece",
		edits: []edit{{deliverFile, `			if !e.asm.whole() {
`, `			if !e.asm.whole() && !(«on» && e.asm.got > 0) {
`}}},
	{name: "two-readers-one-target", rule: "12", profile: "large", bug: "a second reader delivers to a target while the first is at it",
		edits: []edit{{deliverFile, `a.hold != nil && a.hold.owner == nil {`, `a.hold != nil && (a.hold.owner == nil || «on») {`}}},
	{name: "credit-returned-twice", rule: "13", profile: "windows", bug: "a consumed message gives its room back twice",
		edits: []edit{{messageFile, `	s.recv.consumed += n
`, `«old»	if «on» {
		s.recv.consumed += n
	}
`}}},
	{name: "reroute-takes-credit", rule: "13", profile: "windows", bug: "a message that goes elsewhere takes room once more",
		edits: []edit{{channelFile, `		size, weight := seg.add(&messages[i])
`, `	if «on» {
		s.send.reserved += cost(len(messages[i].payload), 0)
	}
«old»`}}},
	{name: "large-without-room", rule: "13", profile: "windows", bug: "a large message reserves room for its headers alone",
		edits: []edit{{messageFile, `		c := cost(len(m.Payload), len(m.Headers))
`, `«old»		if «on» && size > wire.MaxInline {
			c = cost(0, len(m.Headers))
		}
`}}},
	{name: "credit-added", rule: "13", profile: "windows", bug: "a grant is added to the others, though each is a total and may come by several lanes",
		edits: []edit{{messageFile, `	s.send.granted = total
`, `	if «on» {
		total += s.send.granted
	}
«old»`}}},
	{name: "held-messages-unreported", rule: "12", profile: "crashes", bug: "acknowledged messages behind an incomplete large one are forgotten by their sender",
		edits: []edit{{channelFile, `len(s.send.retained) > 0 &&`, `!«on» && «old»`}}},
	{name: "fence-not-held", rule: "18", profile: "fences", bug: "a fenced operation goes out at once",
		edits: []edit{{operationFile, `	waits := o.Fence || `, `	waits := (o.Fence && !«on») || `}}},
	{name: "flush-does-not-wait", rule: "18", profile: "fences", bug: "a flush ends though operations before it are open",
		edits: []edit{{operationFile, `if waits && !s.waves.past(o.wave) {`, `if waits && !s.waves.past(o.wave) && !(«on» && o.Kind == Flush) {`}}},
	{name: "waves-not-parted", rule: "18", profile: "fences", bug: "a flush, or a fence, waits only for what an earlier one has waited for",
		edits: []edit{{operationFile, `	if waits {
`, `	if waits && !«on» {
`}}},
	{name: "fence-forgets-the-others", rule: "18", profile: "fences", bug: "where one has had its turn, all that wait go as well",
		edits: []edit{{operationFile, `s.waves.past((*s.origin.held.front()).wave) {`, `(s.waves.past((*s.origin.held.front()).wave) || «on») {`}}},
	{name: "series-past-a-fence", rule: "18", profile: "fences", bug: "messages behind a flush are remembered as if they were before it",
		edits: []edit{{segmentFile, `r.wave == q.wave`, `(r.wave == q.wave || «on»)`}}},
	{name: "flush-waits-for-placeholders-alone", rule: "18", profile: "fences", bug: "a large message counts as arrived when its placeholder has",
		edits: []edit{
			{channelFile, `		if o := r.large; o != nil {
`, `«old»			if «on» {
				s.left(r.wave, 1)
			}
`},
			{operationFile, `		s.left(o.wave, 1)
`, `		if !«on» {
			s.left(o.wave, 1)
		}
`},
		}},
}
