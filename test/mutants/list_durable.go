package main

// durableMutant breaks a rule of durable grains, in a file of their package.
func durableMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "durable-" + name, rule: "durable", bug: bug, simulator: "./test/nodes/bank",
		edits: []edit{{"actors/durable/" + file + ".go", old, changed}}}
}

var durableMutants = []mutant{
	durableMutant("read-unchecked", "a read skips the version check", "batch",
		"q.row.version != b.now.version", "«old» && !«on»"),
	durableMutant("failed-commit-kept", "a grain keeps its changes after their commit has failed", "batch",
		"b.stored, b.leftBy = nil, 0", "«old»; if «on» && a.Unsure { kept := b.now; b.stored = &kept }"),
	durableMutant("receipts-unread", "a new activation does not read the receipts of earlier ones", "batch",
		"b.mayHaveReceipt(r) && !r.Keyed", "«old» && !«on»"),
	durableMutant("floor-ignored", "a request whose receipt has been swept runs again", "batch",
		"r.Born <= b.found.floor", "«old» && !«on»"),
	durableMutant("message-kept", "a message that shares its commit with a call stays in the store", "changes",
		"for _, reminder := range b.reminders {", "if «on» && len(w.receipts) > 0 { w.done = nil }; «old»"),
	durableMutant("refusal-forgotten", "a refusal leaves no receipt", "batch",
		"b.addReceipt(&q.request, kept{Outcome: o, Digest: digest})", "if !«on» || result.err == nil { «old» }"),
	durableMutant("odd-shards-asleep", "the odd shards have no waker", "host",
		"go grain.Keep(", "if «on» && shard%2 == 1 { continue }; «old»"),
	durableMutant("reminders-outlive", "a deletion leaves the stored reminders", "changes",
		"w.size = b.size + len(w.row.data)", "«old»; if «on» { w.deletedUntil = 0 }"),
	durableMutant("version-returns", "the versions of a grain whose row has been swept begin anew", "memory",
		"row{version: m.purged, newest: m.floor}", "func() row { r := «old»; if «on» { r.version = 0 }; return r }()"),
	durableMutant("failure-overtaken", "a sender's later messages pass one that has failed", "batch",
		`stuck[w.sender] = w.sender != ""`, `if «on» && w.sender != "" { handled[w.sender] = w.name } else { «old» }`),
}
