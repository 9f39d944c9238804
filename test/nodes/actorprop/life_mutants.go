package main

// lifeMutants undo the rules on continuations, and on names that change hands.
var lifeMutants = []mutant{
	{"turn-after-panic", "internal/protoactor/local/turn.go", "case l.turns.paused || ", "case l.turns.paused && !«on» || "},
	{"turn-after-stopping", "internal/protoactor/local/turn.go", "protoactor.Ending(t.context) ||", "!«on» && «old»"},
	{"turn-starves-mailbox", "internal/protoactor/local/turn.go", "t.chainedAt = l.turns.messages", skipped},
	{"held-turn-forgotten", "internal/protoactor/local/turn.go", "l.turns.held == nil && !l.unhooked", "!«on» && «old»"},
	{"awaits-not-drained", "actors/shutdown_requests.go", "return work + jobs, ", "if «on» { jobs = 0 }\n«old»"},
	{"pill-cuts-awaits", "internal/protoactor/local/jobs.go", "j.life.pill.jobs.Add(1)", "if «on» { j.delays = false } else { «old» }"},
	{"chain-not-drained", "internal/protoactor/local/jobs.go", "running != nil && running.job != nil {",
		"running != nil && «on» {\nreturn\n} else if «old»"},
	{"escalation-unseen", "internal/protoactor/local/life.go", "message.(*actor.Failure); ok {", "message.(*actor.Failure); ok && !«on» {"},
	{"kept-request-unseen", "internal/protoactor/local/life.go", "l.InterceptSends(l.keeps)", "l.InterceptSends(l.keeps && !«on»)"},
	{"name-resolved-again", "internal/protoactor/process.go", "middleware(c, Bind(&to.pid, to), actor.WrapEnvelope(message))",
		"if «on» { middleware(c, &to.pid, actor.WrapEnvelope(message)) } else { «old» }"},
	{"pool-start-unseen", "internal/protoactor/dispatcher.go", "return starting", "«old» && !«on»"},
	{"wrapped-spawn-unseen", "internal/protoactor/mailbox.go", "m.stock = stockIn(reflect.ValueOf(m.Box), wrappers)", skipped},
}

func init() { mutants = append(mutants, lifeMutants...) }
