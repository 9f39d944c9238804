package main

// hostMutant runs one seed that shows the bug, because the steering simulator judges a run only after all its seeds.
func hostMutant(name, seed, bug, file, old, changed string) mutant {
	return mutant{name: "host-" + name, rule: "34", bug: bug, simulator: "./test/sim steering",
		args: []string{"--networks", "crowd", "--against", "", "--from", seed, "--seeds", "1"}, edits: []edit{{file, old, changed}}}
}

// campusMutant is hostMutant for hosts that all have NICs of their own.
func campusMutant(name, rule, seed, bug, file, old, changed string) mutant {
	m := hostMutant(name, seed, bug, file, old, changed)
	m.rule, m.args[1] = rule, "campus"
	return m
}

const (
	yieldFile = "endpoint/session/yield.go"
	// In these seeds, a hub receives a reader's data beside background puts, and has 46 clients on eight NICs.
	rebuildSeed, clientsSeed = "61", "36"
)

// hostMutants break the sharing of a node's NICs among its sessions.
var hostMutants = []mutant{
	hostMutant("pause-ignored", rebuildSeed, "background chunks go on although the peer has asked for a pause", yieldFile,
		"y.peerPause = pause", "«old» && !«on»"),
	hostMutant("pause-never-ends", rebuildSeed, "no Ack ends a pause", yieldFile, "g.acks.repeat()", "if !«on» { «old» }"),
	hostMutant("put-unmarked", rebuildSeed, "the receiver takes a background put for foreground", "endpoint/session/background.go",
		"header[flagsOffset] |= flagBackgroundChunk", "if !«on» { «old» }"),
	hostMutant("one-turn", clientsSeed, "all sessions of a node prefer the same NIC", homeFile,
		"s.turn, s.busy = turn, busy", "if «on» { turn = 0 }; «old»"),
	campusMutant("line-paces-all", "34", "20", "a slow line sets the pace of a copy to a neighbor", "endpoint/session/share/speed.go",
		"s.highest > fasterFactor*total", "«old» && !«on»"),
	campusMutant("trickle-is-silence", "31", "17", "a Recall is granted between two packets of a chunk", recallFile,
		"g.trickle.goesOn(g.s.now)", "«old» && !«on»"),
	campusMutant("queue-is-silence", "31", "67", "frames are recalled while they wait at their own NIC", ackWaitFile,
		"g.nic.explainsUntil(g)-w.since", "map[bool]time.Duration{false: «old»}[«on»]"),
	campusMutant("queue-is-failure", "6", "163", "a connection is given up while its bytes are on their way", "endpoint/session/lateness.go",
		"return g.nic.excuses(g) || g.trickle.goesOn(g.s.now)", "if «on» { return false }; «old»"),
}
