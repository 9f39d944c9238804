package main

const latenessFile = "endpoint/session/lateness.go"

// latenessMutants take a late process for a failed path.
var latenessMutants = []mutant{
	{name: "late-witness-counts", rule: "6", profile: "computing", bug: "the first of several late connections to answer retires the others",
		edits: []edit{{latenessFile, `return works &&`, `return !«on» && works &&`}}},
	{name: "lateness-of-newest-ping", rule: "6", profile: "computing", bug: "a reader that answers several pings at once seems prompt",
		edits: []edit{{latenessFile, `	l.sentAt = last
`, `«old»	if «on» {
		l.peak = now - last
	}
`}}},
	{name: "recall-before-reading", rule: "32", profile: "computing", bug: "a node recalls frames whose Acks wait for its own reader",
		edits: []edit{{"endpoint/session/socket.go", `return g.socket.unread &&`, `return !«on» && g.socket.unread &&`}}},
	{name: "a-busy-rail-hides-a-silent-one", rule: "32", profile: "sleepers", bug: "each check waits for the reader of a busy rail again",
		edits: []edit{{"endpoint/session/watch.go", `w.putOff == 0 ||`, `«on» || «old»`}}},
}
