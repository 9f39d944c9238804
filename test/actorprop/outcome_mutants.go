package main

// outcomeMutants undo the rules on what a failure says about its request, spawn or operation.
var outcomeMutants = []mutant{
	{"unknown-is-dead-letter", "actors/requests.go", "protoactor.FailFuture(p, err)", "protoactor.FailFuture(p, actor.ErrDeadLetter)"},
	{"forward-unannounced", "actors/forward.go",
		"caller.notify(sender.Id, forwardedType, detail{number: hop.ID, text: hop.Address})", "_ = hop"},
	{"timeout-ignored", "actors/requests.go", "protoactor.AfterFuture(p, done)", "_ = p"},
	{"spawn-not-undone", "actors/internal/spawn/activator.go", "child != nil {\n\t\ta.stop(child)", "child != nil {"},
	{"orphan-canceled", "endpoint/internal/rmaport/request.go", "t.deliver(&req.from,",
		"if !t.awaits(&req.from) {\nerr = rma.ErrCanceled\n}\nt.deliver(&req.from,"},
	{"stale-done", "internal/local/life.go", "case !ok || !r.to.Ended():", "case !ok || r.replace != nil || !r.to.Ended():"},
	{"no-done-after-end", "endpoint/internal/rmaport/port.go", "p.table.refuse(sender, id, failure(c.Kind, p.peer, cause))", "_ = cause"},
	{"queue-discarded", "internal/local/life.go", "discard it silently\n\t\tl.deadLetter(message)", "discard it silently"},
	{"suspended-queue-kept", "internal/local/life.go", "l.process.SendSystemMessage(nil, &actor.ResumeMailbox{})", ""},
	{"panic-unreported", "internal/local/life.go", "request.Panicked()", ""},
	{"restart-unseen", "internal/local/life.go", "Restarted() { l.endIncarnation() }", "Restarted() {}"},
	{"local-forward-unseen", "internal/local/life.go", "l.InterceptSends(true)", ""},
	{"forward-did-not-run", "actors/internal/request/request.go", "r.cause == nil || !r.ran ||", "true ||"},
	{"hop-loss-unreported", "actors/requests.go", "q.reportLostHops(e)", ""},
	{"wait-extends-deadline", "actors/internal/codec/headers.go", "-maxTimeout)-delay)", "-maxTimeout)-0*delay)"},
	{"router-ignores-caller", "actors/call.go", "c.sending.Store(true)", ""},
	{"leaving-unannounced", "actors/shutdown.go", "if !hostapi.Of(e).AnnounceLeaving() {", "if hostapi.Of(e) != nil {"},
	{"leaving-ignored", "internal/outbound/outbox.go", "if o.defers(m) {", "if false {"},
	{"leaving-confirmed-early", "endpoint/leaving.go", "e.awaitReplies(whenever(func() bool { return false }))", ""},
	{"leaving-unconfirmed", "endpoint/leaving.go", "e.locked(e.outbox.ConfirmLeaving)", ""},
}

func init() { mutants = append(mutants, outcomeMutants...) }
