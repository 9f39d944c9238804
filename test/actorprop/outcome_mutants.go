package main

// outcomeMutants undo the rules on what a failure says about its request, spawn or operation.
var outcomeMutants = []mutant{
	{"unknown-is-dead-letter", "actors/futures.go",
		"protoactor.FailFuture(future, rma.Unknown(cause))", "protoactor.FailFuture(future, actor.ErrDeadLetter)"},
	{"forward-unannounced", "actors/process.go", "n.notifyRequester(l.sender, forwardedType)", ""},
	{"timeout-ignored", "actors/process.go", `if o.future != "" {`, "if false {"},
	{"spawn-not-undone", "actors/activator.go", "child != nil {\n\t\ta.stop(child)", "child != nil {"},
	{"orphan-canceled", "endpoint/internal/rmaport/requester.go", "\tr.pending--\n",
		"\tr.pending--\n\tif r.stopped {\n\t\tresult = &rma.Done{ID: req.id, Err: rma.ErrCanceled}\n\t}\n"},
	{"stale-done", "endpoint/internal/rmaport/requester.go", "r.mailbox.Rewrite(orphan)", ""},
	{"no-done-after-end", "endpoint/internal/rmaport/port.go", "p.table.refuse(sender, id, c.Kind, cause)", "_ = cause"},
}

func init() { mutants = append(mutants, outcomeMutants...) }
