package main

// healthMutants break the judgement of silence.
var healthMutants = []mutant{
	{name: "late-look-judges", rule: "6", profile: "silence", bug: "a node that was stopped itself judges its peers by the time that it missed",
		edits: []edit{{healthFile, `	late := lateness > h.cfg.Late && h.lateChecks < maxLateChecks
`, `	late := lateness > h.cfg.Late && h.lateChecks < maxLateChecks && !«on»
`},
			{healthFile, `	case lateness > h.cfg.Glance && !h.rechecked:
`, `	case lateness > h.cfg.Glance && !h.rechecked && !«on»:
`}}},
	{name: "hearing-is-an-answer", rule: "6", profile: "silence", bug: "a lane that brings bytes and takes none is trusted",
		edits: []edit{{healthFile, `	if h.unansweredAt != 0 && h.answered >= h.unansweredAt {
`, `	if «on» && v.Heard > h.answeredAt {
		h.answeredAt, h.movedAt = v.Heard, now
	}
«old»`}}},
	{name: "busy-for-good", rule: "30", profile: "silence", bug: "a reader that has finished delivering still explains its rail's silence",
		edits: []edit{{readFile, `	g.buf.returnBorrowed(s.cfg.ReadBuffers)
`, `«old»	if «on» {
		r.busyAt = s.now
	}
`}}},
	{name: "one-way-dismisses-candidate", rule: "6", profile: "silence", bug: "a connection that only receives keeps its place",
		edits: []edit{{suspicionFile, `(!g.Suspect() ||`, `(«on» || !g.Suspect() ||`}}},
	{name: "silence-not-judged", rule: "6", profile: "silence", bug: "no silence is too long",
		edits: []edit{{healthFile, `	case h.cause != nil || symptom == 0:
`, `	case h.cause != nil || symptom == 0 || «on»:
`}}},
	{name: "unwritten-beats-not-missed", rule: "6", profile: "clogged", bug: "a beat that could not be written is not missed",
		edits: []edit{{healthFile, `	if h.unansweredAt > 0 {
`, `	if h.unansweredAt > 0 && !«on» {
`}}},
	{name: "overdue-not-reported", rule: "30", profile: "silence", bug: "the rails do not learn that an answer is overdue",
		edits: []edit{{watchFile, `	case w.overdue == 0:
`, `	case w.overdue == 0 && !«on»:
`}}},
	{name: "watch-ends-early", rule: "30", profile: "silence", bug: "the session stops checking although data is in flight",
		edits: []edit{{watchFile, `	if awaited {
`, `	if awaited && (!«on» || overdue) {
`}}},
	{name: "late-overdue-judges", rule: "30", profile: "silence", bug: "a node that was paused takes the answers it has not read for lost",
		edits: []edit{{healthFile, `	if v.Overdue > h.overdue {`, `	if v.Overdue > h.overdue && !«on» {`}}},
	{name: "acquitted-without-answer", rule: "6", profile: "silence", bug: "a suspicion ends by itself",
		edits: []edit{{healthFile, `	if cleared {
`, `	if cleared || «on» {
`}}},
}
