package main

// outcomeMutants undo the rules on what a failure says about its request, spawn or operation.
var outcomeMutants = []mutant{
	{"unknown-is-dead-letter", "actors/requests.go", "protoactor.FailFuture(p, err)",
		"if «on» { protoactor.FailFuture(p, actor.ErrDeadLetter) } else { «old» }"},
	{"forward-unannounced", "actors/forward.go",
		"caller.notify(sender.Id, wire.NoticeForwarded, wire.Detail{Number: hop.ID, Text: hop.Address})",
		skipped},
	{"timeout-ignored", "actors/requests.go", "protoactor.AfterFuture(p, done)", skipped},
	{"spawn-not-undone", "actors/internal/spawn/activator.go", "a.owed[origin]; child != nil", "«old» && !«on»"},
	{"orphan-canceled", "endpoint/internal/rmaport/request.go", "t.deliver(&req.from,",
		"if «on» && !t.awaits(&req.from) { err = rma.ErrCanceled }\n«old»"},
	{"stale-done", "internal/protoactor/local/life.go", "case !ok || !r.to.Ended():",
		"case !ok || «on» && r.replace != nil || !r.to.Ended():"},
	{"no-done-after-end", "endpoint/internal/rmaport/port.go", "p.table.refuse(sender, id, failure(c.Kind, p.peer, cause))", skipped},
	{"queue-discarded", "internal/protoactor/local/life.go", "discard it silently\n\t\tl.deadLetter(message)",
		"discard it silently\nif !«on» { l.deadLetter(message) }"},
	{"suspended-queue-kept", "internal/protoactor/local/life.go", "l.process.SendSystemMessage(nil, &actor.ResumeMailbox{})", skipped},
	{"panic-unreported", "internal/protoactor/local/life.go", "request.Panicked()", skipped},
	{"restart-unseen", "internal/protoactor/local/life.go", "l.load.beginStart()\n\tl.endIncarnation()",
		"l.load.beginStart()\nif !«on» { l.endIncarnation() }"},
	{"local-forward-unseen", "internal/protoactor/local/life.go", "l.InterceptSends(true)", skipped},
	{"forward-did-not-run", "actors/internal/request/request.go", "r.cause == nil || !r.ran ||", "«on» || «old»"},
	{"hop-loss-unreported", "actors/requests.go", "q.reportLostHops(e)", skipped},
	{"wait-extends-deadline", "actors/internal/codec/headers.go", "-maxTimeout)-delay)",
		"-maxTimeout)-map[bool]time.Duration{false: delay}[«on»])"},
	{"router-ignores-caller", "actors/call.go", "c.sending.Store(true)", skipped},
	{"leaving-unannounced", "actors/shutdown_requests.go", "unconfirmed := endpoint.PeerOf(e).AnnounceLeaving()",
		"unconfirmed := !«on» && endpoint.PeerOf(e).AnnounceLeaving()"},
	{"leaving-ignored", "endpoint/flow/outbound/outbox.go", "if o.defers(m) {", "if !«on» && o.defers(m) {"},
	{"leaving-confirmed-early", "endpoint/leaving.go", "e.awaitReplies(whenever(func() bool { return false }))", skipped},
	{"leaving-unconfirmed", "endpoint/leaving.go", "e.locked(e.outbox.ConfirmLeaving)", skipped},
}

func init() { mutants = append(mutants, outcomeMutants...) }
