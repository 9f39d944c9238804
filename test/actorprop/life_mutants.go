package main

// lifeMutants undo the rules on continuations, and on names that change hands.
var lifeMutants = []mutant{
	{"turn-after-panic", "internal/local/turn.go", "case l.turns.paused || ", "case "},
	{"turn-after-stopping", "internal/local/turn.go", "protoactor.Ending(t.context) ||", ""},
	{"turn-starves-mailbox", "internal/local/turn.go", "t.chainedAt = l.turns.messages", ""},
	{"held-turn-forgotten", "internal/local/turn.go", "l.turns.held == nil && !l.unhooked", "false"},
	{"awaits-not-drained", "actors/await.go", "return work + jobs, ", "return work + 0*jobs, "},
	{"pill-cuts-awaits", "internal/local/jobs.go", "j.life.pill.jobs.Add(1)", "j.delays = false"},
	{"chain-not-drained", "internal/local/jobs.go", "running != nil && running.job != nil {",
		"running != nil {\nreturn\n} else if false {"},
	{"escalation-unseen", "internal/local/life.go", "message.(*actor.Failure); ok {", "message.(*actor.Failure); ok && false {"},
	{"kept-request-unseen", "internal/local/life.go", "l.InterceptSends(l.keeps)", "l.InterceptSends(false)"},
	{"name-resolved-again", "internal/protoactor/process.go", "middleware(c, Bind(&to.pid, to),", "middleware(c, &to.pid,"},
	{"pool-start-unseen", "internal/protoactor/dispatcher.go", "return starting", "return starting && false"},
	{"wrapped-spawn-unseen", "internal/protoactor/mailbox.go", "m.stock = stockIn(reflect.ValueOf(m.Box), wrappers)", ""},
}

func init() { mutants = append(mutants, lifeMutants...) }
