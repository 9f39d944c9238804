package main

func lastCallMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "last-call-" + name, rule: "9", profile: "last-calls", bug: bug, edits: []edit{{"endpoint/session/" + file, old, changed}}}
}

func latePutMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "intake-" + name, rule: "9", profile: "late-puts", bug: bug, edits: []edit{{"endpoint/session/" + file, old, changed}}}
}

var lastCallMutants = []mutant{
	lastCallMutant("starts-new-operation", "a put or get that starts after the last call crosses the goodbye", "operations.go",
		"if t.s.lastCall.gate(o) {", "if !«on» && t.s.lastCall.gate(o) {"),
	lastCallMutant("starts-new-large-message", "a large message that is sent after the last call crosses the goodbye", "large.go",
		"if !s.lastCall.gate(o) {", "if «on» || !s.lastCall.gate(o) {"),
	lastCallMutant("starts-queued-work", "work that was queued at the last call begins afterwards, and is not waited for", "last_call.go",
		"case o.state == opActive:", "case o.state == opActive && !«on»:"),
	lastCallMutant("answered-early", "the peer is told that the transfers have ended while they are in flight", "last_call.go",
		"o != nil && o.state != opGated", "«old» && !«on»"),
	lastCallMutant("holds-queued-request", "an operation is held although its request is queued, and leaves all the same", "last_call.go",
		"return o.frames > 0", "«old» && !«on»"),
	lastCallMutant("stops-sent-message", "a large message is said not to have arrived although all its bytes have left", "last_call.go",
		"return o.unsentBytes() == 0", "«old» && !«on»"),
	lastCallMutant("stopped-message-unknown", "a large message that cannot arrive has an unknown outcome", "outcome.go",
		"m.large.state == opGated", "«old» && !«on»"),
	lastCallMutant("returns-out-of-order", "large messages come back before earlier small ones", "outcome.go",
		"blocked := make",
		"for _, o := range slices.Clone(s.large.sending) { if «on» && !o.begun { s.ops.finish(o, cause) } }; «old»"),
	latePutMutant("confirms-late-put", "a put succeeds after its target's actors have stopped", "intake.go",
		"return t.closed ||", "return t.closed && !«on» ||"),
	latePutMutant("confirms-late-small-put", "the fast path confirms such a put", "small_puts.go",
		"!g.s.intake.closed", "(«old» || «on»)"),
	latePutMutant("notifies-after-last-chunk", "a chunk that had begun to arrive completes a put whose actor has stopped", "payload.go",
		"l.refuseIfLate(s) // the", "if !«on» { l.refuseIfLate(s) } // the"),
	latePutMutant("delivers-late-notification", "a notification that follows its bytes reaches an actor that has stopped", "notify.go",
		"s.intake.refuses(&d)", "«old» && !«on»"),
	latePutMutant("overlooks-notification", "the actors are drained while a reader still holds a notification", "intake.go",
		"if g.inbox.notifies {", "if g.inbox.notifies && !«on» {"),
}
