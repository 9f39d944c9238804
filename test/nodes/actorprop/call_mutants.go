package main

// callMutants undo the rules of calls and linked spawns.
var callMutants = []mutant{
	{"call-ids-repeat", "actors/requests.go", "rand.Uint64()", "map[bool]uint64{false: «old», true: 0}[«on»]"},
	{"ended-call-not-run", "actors/internal/request/request.go", "r.finish(nil, rma.Unknown(cause))",
		"if «on» { r.finish(nil, cause) } else { «old» }"},
	{"async-call-never-ends", "actors/call.go", "c.endWith(ctx)", skipped},
	{"cancel-not-sent", "actors/cancel.go", "sent.to.sendCancel(id)", skipped},
	{"cancel-stops-at-forwarder", "actors/forward.go", "defer q.cancelCopy(sender, hop.Address)", skipped},
	{"cancel-misses-queued-call", "actors/internal/request/cancels.go", "t.recent[id] = struct{}{}", skipped},
	{"cancel-without-opt-in", "actors/cancel.go", "!optedIn ||", "!optedIn && !«on» ||"},
	{"cancel-after-answer", "actors/requests.go", "q.cancels.Answered(request.ID{Caller: to.peer.address, Name: to.id})", skipped},
	{"lost-caller-unnoticed", "actors/cancel.go", "q.followSession(ctx, f, foreign.sessionDone)", skipped},
	{"sentinel-lost", "actors/call_errors.go", "err.match(w.Registered, s.sentinels)", skipped},
	{"forward-loses-deadline", "actors/internal/codec/headers.go", "b = AppendDeadline(b, deadline)", skipped},
	{"child-outlives-session", "actors/host.go", "n.activator.EndLinks(e)", skipped},
	{"child-outlives-parent", "actors/internal/spawn/link.go", "parent.SpawnNamed(",
		"map[bool]actor.SpawnerContext{false: parent, true: t.node.System.Root}[«on»].SpawnNamed("},
	{"parent-not-told", "actors/internal/spawn/link.go", "process.SendSystemMessage(child, &actor.Watch{Watcher: watcher})", skipped},
}

func init() { mutants = append(mutants, callMutants...) }
