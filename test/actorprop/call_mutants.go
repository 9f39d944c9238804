package main

// callMutants undo the rules of calls and linked spawns.
var callMutants = []mutant{
	{"call-ids-repeat", "actors/node.go", "lastCall.Store(rand.Uint64())", "lastCall.Store(rand.Uint64N(1))"},
	{"ended-call-not-run", "actors/call.go", "c.fail(rma.Unknown(ctx.Err()))", "c.fail(errors.Join(ctx.Err(), rma.ErrCanceled))"},
	{"async-call-never-ends", "actors/call.go", "c.endWith(ctx)", ""},
	{"sentinel-lost", "actors/call_errors.go", "err.match(w.Registered, s.sentinels)", ""},
	{"forward-loses-deadline", "actors/internal/codec/headers.go", "b = AppendDeadline(b, deadline)", "_ = deadline"},
	{"child-outlives-session", "actors/host.go", "n.endLinks(e)", ""},
	{"child-outlives-parent", "actors/link.go", "parent.SpawnNamed(", "n.system.Root.SpawnNamed("},
	{"parent-not-told", "actors/link.go", "process.SendSystemMessage(child, &actor.Watch{Watcher: l.self})", ""},
}

func init() { mutants = append(mutants, callMutants...) }
