package main

func sharingMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "sharing-" + name, rule: "sharing", bug: bug, simulator: "./test/nodes/sharing", edits: []edit{{file, old, changed}}}
}

const (
	flowFile      = "endpoint/session/flow.go"
	flowQueueFile = "endpoint/session/flow_queue.go"
)

// sharingMutants break the division of a rail among unrelated work.
var sharingMutants = []mutant{
	sharingMutant("one-queue", "all large operations wait in one queue", flowFile,
		"case o.Background:", "case «on»: return flowKey{}; «old»"),
	sharingMutant("flow-per-operation", "equal operations all finish last", flowFile,
		"return flowKey{sizeBits:", "if «on» { return flowKey{sizeBits: uint8(o.ID)} }; «old»"),
	sharingMutant("streams-in-one-flow", "a stream waits behind another", flowFile,
		"return flowKey{target: o.Notify.Target.S}", "if «on» { return flowKey{} }; «old»"),
	sharingMutant("target-queue-in-line", "a call waits behind another actor's queue of the same size", flowFile,
		"case o.Kind == LargeMessage:", "case o.Kind == LargeMessage && !«on»:"),
	sharingMutant("oldest-equal", "the oldest transfer gets only an equal share", flowQueueFile,
		"q.lag > 0", "«old» && !«on»"),
	sharingMutant("target-queue-split", "an actor's earlier messages stay in the flows that they were sent in", "endpoint/session/target_queue.go",
		"g.queue.move(from, b.messages.all())", "if !«on» { «old» }"),
	sharingMutant("bulk-below-flood", "bulk keeps a short queue beside a flood's long one", "endpoint/session/flight.go",
		"func (l *Lane) bulkLimit() int {",
		"«old» if «on» { defer func(n int) { l.current.out.flood = n }(l.current.out.flood); l.current.out.flood = 0 };"),
	sharingMutant("background-beside-small", "background operations do not yield to small traffic", "endpoint/session/stripe.go",
		"p.holdsBackground()", "«old» && !«on»"),
	sharingMutant("background-never-due", "background operations get nothing beside small traffic", "endpoint/session/background.go",
		"g.queue.backgroundDue > 0", "«old» || «on»"),
	sharingMutant("background-equal", "background operations do not yield", flowFile,
		"if f.key.background {", "if f.key.background && !«on» {"),
	sharingMutant("background-starves", "background operations get nothing beside other work", flowFile,
		"return backgroundCost *", "if «on» { return uint64(bytes) << 16 }; «old»"),
	sharingMutant("background-get-unmarked", "the peer serves a background get as an ordinary one", "endpoint/session/background.go",
		"b[header+flagsOffset] |= flagBackground", "if !«on» { «old» }"),
	sharingMutant("share-saved-up", "a new flow gets all that it has not used in the past", flowQueueFile,
		"q.byKey[key] = f", "«old»; if «on» { f.due = 0 }"),
	sharingMutant("long-queue", "a short transfer waits behind a full window", "endpoint/session/activity.go",
		"noteContended(now time.Duration) {", "«old» if «on» { return };"),
	sharingMutant("target-queue-pauses-all", "one target's queue pauses the senders to others", "endpoint/session/pacer.go",
		"case p.isHeavy(target, onPaths):", "case p.isHeavy(target, onPaths), «on» && p.largeBytes > maxLargeUnsent:"),
}
