package main

func groupMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: name, rule: "groups", bug: bug, simulator: "./test/nodes/groups", edits: []edit{{"group/" + file, old, changed}}}
}

// shapeMutant is one that the shapes of a kind must catch.
func shapeMutant(kind, name, bug, file, old, changed string) mutant {
	m := groupMutant(name, bug, file, old, changed)
	m.args = []string{"--shapes", kind}
	return m
}

var groupMutants = []mutant{
	groupMutant("group-relay-serves-early", "a relay offers a piece that it has yet to receive", "host.go",
		"replica.find(r.From, r.Have)", "replica.find(r.From, r.Have-map[bool]int{true: minPiece}[«on» && replica.arrived != nil])"),
	groupMutant("group-version-handed-early", "a member gets a version whose last piece is still on the way", "host.go",
		"o.replica.await(ctx, 0, o.replica.size)", "o.replica.await(ctx, 0, o.replica.size-map[bool]int{true: minPiece}[«on»])"),
	groupMutant("group-late-source-kept", "a node never replaces a source that has gone", "transfer.go",
		"o.from == nil || t.late[o.from.host]", "«old» && !«on»"),
	groupMutant("group-old-version-kept", "a member's earlier version is never released", "host.go",
		"h.held.drop(c, nil)", "if !«on» { «old» }"),
	groupMutant("group-failed-for-good", "a Failed member is not tried again after a pause", "supervise.go",
		"time.AfterFunc(pause, cancel)", "time.AfterFunc(map[bool]time.Duration{true: time.Hour}[«on»]+pause, cancel)"),
	groupMutant("group-offered-once", "a member without room is not offered the version again", "broadcast.go",
		"await(in.ctx, retry, p.ctx.Done())", "if «on» { retry = nil }; «old»"),
	groupMutant("group-entry-resolved-once", "a finder's entry stays with the first node that it led to", "finder.go",
		"r = g.relist(r, node)", "if r == nil || !«on» { «old» }"),
	groupMutant("group-live-before-started", "a member is live while it handles Started", "host.go",
		"h.joining != nil && h.joined", "h.joining != nil && (h.joined || «on»)"),
	shapeMutant("line", "group-teams-span-sites", "each member of a second site fetches across its line", "plan.go",
		"gapAt(i) && !gapAt(i+1)", "«old» && !«on»"),
	shapeMutant("firewall", "group-unreached-source-kept", "a node waits for sources behind a firewall if it reaches another", "transfer.go",
		"t.supply(host).left > 0 && !reached(host)", "«old» && !«on»"),
}
