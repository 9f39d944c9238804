package main

// topicMutant breaks a rule of topics, in a file of package grain.
func topicMutant(name, bug, file, old, changed string) mutant {
	return mutant{name: "topic-" + name, rule: "topics", bug: bug, simulator: "./test/nodes/topics",
		edits: []edit{{"actors/grain/" + file + ".go", old, changed}}}
}

var topicMutants = []mutant{
	topicMutant("log-left-behind", "a topic that moves begins a new log", "topic_move",
		"left != 0 && left >= h.generation", "«old» && !«on»"),
	topicMutant("batch-counted-whole", "a grain that stops in a delivery counts as having got all of it", "topic_push",
		"taken = min(taken, count); taken < count", "taken = min(taken, count); «on» { taken = count } else if taken < count"),
	topicMutant("cursor-not-moved", "the next activation delivers the whole log again", "topic_move",
		"m.Cursor, m.Missed = r.at, r.missed", "«old»; if «on» { m.Cursor = min(r.at, t.log.first) }"),
	topicMutant("gap-too-small", "a gap stands for one publication less than is missing", "topic_subscriber",
		"missed = int64(next.number - s.number)", "«old»; if «on» { missed-- }"),
	topicMutant("slow-is-stuck", "a full log skips a subscriber that makes progress", "topic_log",
		"min(time.Since(seen), time.Since(l.entries[0].added)) >= stallLimit", "(«old» || «on»)"),
	topicMutant("readers-uncopied", "only a topic's member knows its readers", "topic_directory",
		"if d.holders[address] != nil || address == d.all.node.Address() {", "if «on» { continue }; «old»"),
	topicMutant("shutdown-hasty", "Shutdown neither waits for subscribers nor reports them", "topic_leave",
		"_, feeds := t.list()", "«old»; if «on» { feeds = nil }"),
}
