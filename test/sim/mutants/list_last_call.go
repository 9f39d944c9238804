package main

func lastCallMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "last-call-" + name, rule: "9", profile: "last-calls", bug: bug, edits: []edit{{"endpoint/session/" + file, old, changed}}}
}

var lastCallMutants = []mutant{
	lastCallMutant("starts-new-operation", "a put or get that starts after the last call crosses the goodbye", "operations.go",
		"if t.s.lastCall.gate(o) {", "if !«on» && t.s.lastCall.gate(o) {"),
	lastCallMutant("starts-new-large-message", "a large message that is sent after the last call crosses the goodbye", "large.go",
		"if !s.lastCall.gate(o) {", "if «on» || !s.lastCall.gate(o) {"),
	lastCallMutant("starts-queued-work", "work that was queued at the last call begins afterwards, and is not waited for", "last_call.go",
		"case o.state == opActive:", "case o.state == opActive && !«on»:"),
	lastCallMutant("answered-early", "the peer is told that the transfers have ended while they are in flight", "last_call.go",
		"return len(c.begun) > 0\n", "return len(c.begun) > 0 && !«on»\n"),
	lastCallMutant("holds-queued-request", "an operation is held although its request is queued, and leaves all the same", "last_call.go",
		"return o.frames > 0", "«old» && !«on»"),
	lastCallMutant("holds-earlier-message", "a large message is held although a later one has begun, which then is never delivered", "last_call.go",
		"o.ID < newestMessage", "«old» && !«on»"),
}
