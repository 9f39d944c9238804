package main

// callMutants undo the rules of calls and linked spawns.
var callMutants = []mutant{
	{"call-ids-repeat", "actors/requests.go", "lastCall.Store(rand.Uint64())", "lastCall.Store(rand.Uint64N(1))"},
	{"ended-call-not-run", "actors/internal/request/request.go", "r.Reply(nil, rma.Unknown(cause))", "r.Reply(nil, cause)"},
	{"async-call-never-ends", "actors/call.go", "c.endWith(ctx)", ""},
	{"cancel-not-sent", "actors/cancel.go", "sent.to.sendCancel(id)", "_ = sent"},
	{"cancel-stops-at-forwarder", "actors/forward.go", "defer q.cancelCopy(sender, about.text)", ""},
	{"cancel-misses-queued-call", "actors/internal/request/cancels.go", "t.recent[id] = struct{}{}", ""},
	{"cancel-without-opt-in", "actors/deadline.go", "!optedIn ||", "!optedIn && false ||"},
	{"cancel-after-answer", "actors/requests.go", "q.cancels.Answered(request.ID{Caller: to.peer.address, Name: to.id})", ""},
	{"lost-caller-unnoticed", "actors/cancel.go", "q.followSession(ctx, f, foreign.sessionDone)", ""},
	{"sentinel-lost", "actors/call_errors.go", "err.match(w.Registered, s.sentinels)", ""},
	{"forward-loses-deadline", "actors/internal/codec/headers.go", "b = AppendDeadline(b, deadline)", "_ = deadline"},
	{"child-outlives-session", "actors/host.go", "n.activator.EndLinks(e)", ""},
	{"child-outlives-parent", "actors/internal/spawn/link.go", "parent.SpawnNamed(", "t.node.System.Root.SpawnNamed("},
	{"parent-not-told", "actors/internal/spawn/link.go", "process.SendSystemMessage(child, &actor.Watch{Watcher: watcher})", ""},
}

func init() { mutants = append(mutants, callMutants...) }
