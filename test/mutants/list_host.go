package main

func hostMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "host-" + name, rule: "34", bug: bug, simulator: "./test/sim steering",
		args: []string{"--networks", "crowd", "--against", ""}, edits: []edit{{file, old, changed}}}
}

const yieldFile = "endpoint/session/yield.go"

// hostMutants break the sharing of a node's NICs among its sessions.
var hostMutants = []mutant{
	hostMutant("pause-ignored", "background chunks go on although the peer has asked for a pause", yieldFile,
		"y.peerPause = pause", "«old» && !«on»"),
	hostMutant("pause-never-ends", "no Ack ends a pause", yieldFile, "g.acks.repeat()", "if !«on» { «old» }"),
	hostMutant("put-unmarked", "the receiver takes a background put for foreground", "endpoint/session/background.go",
		"header[flagsOffset] |= flagBackgroundChunk", "if !«on» { «old» }"),
	hostMutant("one-turn", "all sessions of a node prefer the same NIC", homeFile,
		"s.turn, s.busy = turn, busy", "if «on» { turn = 0 }; «old»"),
}
