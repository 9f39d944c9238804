package main

func decodeAckMutant(name, profile, bug, file, old, changed string) mutant {
	return mutant{name: "receipt-" + name, rule: "12", profile: profile, bug: bug, edits: []edit{{"endpoint/session/" + file, old, changed}}}
}

var decodeAckMutants = []mutant{
	decodeAckMutant("not-awaited", "receipts", "a message is confirmed before it is decoded", "decode_ack.go",
		"o.frames++", "if «on» { m.decodeAck = decodeAckReceived } else { «old» }"),
	decodeAckMutant("passes-small-messages", "receipts", "a decode ack confirms the undelivered messages behind its own", "decode_queue.go",
		"c.quick = len(c.batch) > 0", "«old»; if «on» && c.pending != 0 { s.sendDecodeAck(c.pending, false); c.pending = 0 }"),
	decodeAckMutant("never-declined", "last-calls", "a node decodes its whole backlog after its last call", "decode_queue.go",
		"t.declining = true", "t.declining = !«on»"),
	decodeAckMutant("declined-and-delivered", "last-calls", "a declined message is delivered, and goes to the next process too", "decode_queue.go",
		"len(h.queue) == 0 || t.declining", "«old» && !«on»"),
	decodeAckMutant("late-placeholder-unanswered", "last-calls", "a message that arrives after the last call is waited for in vain",
		"batch_reader.go", "s.decodeQueues.declineIfLate(a)", "if !«on» { «old» }"),
	decodeAckMutant("behind-flood", "flooded-line", "a decode ack waits behind its node's own messages", "channel.go",
		"m.system && m.target.S == string(wire.ControlDecodeAck)", "«old» && !«on»"),
	decodeAckMutant("still-in-mid-decode", "receipts", "the next session can begin while a decode queue of the last one delivers", "epoch.go",
		"s.decodeQueues.running > 0", "«old» && !«on»"),
	decodeAckMutant("passed-by-notification", "notified-receipts", "a notification passes its actor's earlier message", "operations.go",
		"t.s.large.delayNotified(o)", "!«on» && «old»"),
	decodeAckMutant("put-never-resumes", "notified-receipts", "a put waits for a decode ack that has come", "operations.go",
		"t.beginFollowers(o)", "if !«on» { «old» }"),
	decodeAckMutant("reader-passes-decode-queue", "receipts", "a reader delivers a message while a decode queue decodes an earlier one", "inbox.go",
		"a.hold.decodeQueue == nil", "(«old» || «on»)"),
}
