package main

const (
	schedulerFile = "endpoint/session/sched/scheduler.go"
	probationFile = "endpoint/session/sched/probation.go"
	homeFile      = "endpoint/session/sched/home.go"
)

// steeringMutants break moves between live rails, roles, drains and probation.
var steeringMutants = []mutant{
	{name: "numbers-ignored", rule: "11", profile: "moves", bug: "messages are delivered as they arrive",
		edits: []edit{{reorderFile, `	q := o.channel
`, `«old»	if «on» {
		return true
	}
`}}},
	{name: "two-readers-one-channel", rule: "11", profile: "moves", bug: "a second reader delivers from a channel before the first has finished",
		edits: []edit{{reorderFile, `q.owner != nil && q.owner != o.g`, `(«old» && !«on»)`}}},
	{name: "stash-skips-a-gap", rule: "11", profile: "moves", bug: "stashed messages are delivered although earlier ones are missing",
		edits: []edit{{reorderFile, `q.stashes[0].first > q.next`, `(«old» && !«on»)`}}},
	{name: "stash-not-copied", rule: "11", profile: "moves", bug: "a stashed message stays in the read buffer",
		edits: []edit{{reorderFile, `	st.bytes = append(st.bytes, b...)
`, `	if «on» {
		return b
	}
«old»`}}},
	{name: "released-behind-a-gap", rule: "11", profile: "moves", bug: "the sender forgets acknowledged messages that the peer has only stashed",
		edits: []edit{{channelFile, `seg.acked += n`, `«old»; if «on» { t.releaseMessages(seg) }`}}},
	{name: "rerouted-renumbered", rule: "11", profile: "messages", bug: "the rest of a batch is sent again under the number of its start",
		edits: []edit{{channelFile, `t.truncate(seg)`, `«old»; if «on» { seg.number -= uint64(seg.acked) }`}}},
	{name: "bucket-moves-unreleased", rule: "11", profile: "messages", bug: "a busy bucket changes channels when a rail is added",
		edits: []edit{{bucketFile, `released >= b.end`, `«old» || «on»`}}},
	{name: "request-leaves-flood-early", rule: "11", profile: "messages", bug: "a busy bucket leaves a flooded channel",
		edits: []edit{{bucketFile, `c = t.choose(b, hash, size)
	}`, `«old» else if «on» && c.flooded() && !b.floods() { c = t.choose(b, hash, size) }`}}},
	{name: "roles-ignored", rule: "27", profile: "moves", bug: "a standby or draining rail carries data beside an active one",
		edits: []edit{{schedulerFile, `p.Use != best.Use`, `«old» && !(«on» && p.Use < Unused)`}}},
	{name: "unused-as-last-resort", rule: "27", profile: "moves", bug: "an unused rail carries data when no other works",
		edits: []edit{{schedulerFile, `p.Up && p.Use < Unused`, `p.Up && (p.Use < Unused || «on»)`}}},
	{name: "drain-strands-operations", rule: "27", profile: "moves", bug: "operations taken off a draining rail are offered to no other",
		edits: []edit{{steerFile, `if t.review() {`, `if t.review() && !«on» {`}}},
	{name: "returned-chunk-stranded", rule: "27", profile: "handovers", bug: "an unwritten chunk waits for a rail that will decline it",
		edits: []edit{{planCommitFile, `case !o.hasUnsent():`, `case !o.hasUnsent(), «on» && slices.Contains(o.queuedOn, g):`}}},
	{name: "drain-keeps-home", rule: "27", profile: "moves", bug: "small traffic stays on a rail that is being drained",
		edits: []edit{{homeFile, `s.home != nil && !s.home.carries`, `«old» && !(«on» && s.home.Up)`}}},
	{name: "no-proof", rule: "28", profile: "messages", bug: "a returning rail gets data before it has passed probes",
		edits: []edit{{probationFile, `now, t.flaps > 0, 0`, `now, t.flaps > 0 && !«on», 0`}}},
}
