package main

import "strings"

// presenceMutant changes one text of a file in endpoint/flow/presence.
func presenceMutant(name, file, old, changed string) mutant {
	return mutant{name: "presence-" + name, rule: "presence", bug: strings.ReplaceAll(name, "-", " "), simulator: "./test/model",
		args: []string{"presence"}, edits: []edit{{"endpoint/flow/presence/" + file + ".go", old, changed}}}
}

// withoutCondition makes a condition false, and withoutStatement skips a statement.
func withoutCondition(name, file, condition string) mutant {
	return presenceMutant(name, file, condition, "(«old») && !«on»")
}

func withoutStatement(name, file, statement string) mutant {
	return presenceMutant(name, file, statement, "if !«on» { «old» }")
}

// withoutTerm makes a time 0.
func withoutTerm(name, file, before, term string) mutant {
	return presenceMutant(name, file, before+term, before+"map[bool]time.Duration{false: "+term+"}[«on»]")
}

// presenceMutants remove each rule of endpoint/flow/presence.
var presenceMutants = []mutant{
	withoutCondition("watch-outlives-goodbye", "deadline", "k == Watch && p.State == Left"),
	withoutCondition("watch-ignores-end-on-refusal", "deadline", "k == Watch && refusing && l.EndOnRefusal"),
	presenceMutant("fail-fast-waits-for-exited-peer", "deadline", "(refusing || p.leaving", "(refusing && !«on» || p.leaving"),
	presenceMutant("fail-fast-waits-for-leaving-peer", "session", "leaving: s.Leaving()", "«old» && !(«on» && r.Silent)"),
	withoutCondition("call-waits-for-blocked-drain", "deadline", "k == Call && p.blocked"),
	presenceMutant("reply-waits-for-exited-peer", "deadline", "(k == Reply || ", "(k == Reply && !«on» || "),
	presenceMutant("shutdown-waits-for-exited-peer", "deadline", "k == Shutdown) && refusing", "k == Shutdown && !«on») && refusing"),
	presenceMutant("first-refusal-is-an-exit", "deadline", "refusing := ", "if «on» && p.State == Refusing { l.Refusal = 0 }; «old»"),
	withoutCondition("shutdown-waits-for-silent-peer", "deadline", "(k == LastCall || k == Transfers) && silent"),
	presenceMutant("last-call-waits-for-ever", "deadline", "case k == LastCall:", "case k == LastCall && !«on»:"),
	presenceMutant("stalled-transfer-waits-for-ever", "deadline", "case k == Transfers:", "case k == Transfers && !«on»:"),

	presenceMutant("sender-skips-first-attempt", "deadline", "case p.State == Unknown:", "case p.State == Unknown && !«on»:"),
	withoutCondition("reply-outwaits-goodbye", "deadline", "w.Kind == Reply && p.saidGoodbye"),
	withoutCondition("old-refusal-drops-message", "deadline", "!rechecked && p.State != Silent && p.State != Up"),
	presenceMutant("stalled-flush-holds-sender", "peer", "2*l.Outage-p.stalled", "2*l.Outage-map[bool]time.Duration{false: p.stalled}[«on»]"),
	withoutCondition("reply-outwaits-refusals", "deadline", "w.Kind == Reply && p.State == Refusing"),
	withoutStatement("old-silence-drops-message", "deadline", "deadline = max(deadline, w.Since+silentRecheck)"),
	withoutTerm("sender-cuts-handshake-short", "deadline", "return max(deadline, ", "p.handshakeEnds(l)"),

	withoutStatement("followed-host-costs-a-whole-attempt", "table", "p.lookedFor = r.followed()"),
	withoutStatement("looks-are-no-evidence", "follow", "r.Attempted(t.limits, now, a)"),
	presenceMutant("follows-for-ever", "follow", "now < r.wantedAt+followFor", "(«old» || «on»)"),
	withoutCondition("follows-any-number", "follow", "len(followed) >= MaxFollowed"),
	withoutStatement("answered-look-stays-away", "follow", "r.Peer = Peer{checkedAt: now, process: r.process}"),
	withoutStatement("send-does-not-prolong-following", "table", "r.wantedAt = max(r.wantedAt, a.SearchAt)"),
	withoutStatement("follows-connected-peer", "table", "r.wantedAt = 0"),
	withoutCondition("evicts-followed-peer", "table", "r.polled"),

	withoutCondition("old-attempt-ends-search", "deadline", "p.askedAt < w.Since"),
	withoutCondition("fail-fast-waits-for-setup", "deadline", "k == FailFast && p.State == Declining"),
	presenceMutant("leaving-is-no-refusal", "deadline", "p.State == Refusing || p.State == Leaving", "p.State == Refusing || p.State == Leaving && !«on»"),
	presenceMutant("fail-fast-searches-on", "deadline", "refused && (k == FailFast ||", "refused && (k == FailFast && !«on» ||"),
	presenceMutant("shutdown-searches-on-after-refusal", "deadline", " k == Shutdown ||", " k == Shutdown && !«on» ||"),
	presenceMutant("search-ignores-end-on-refusal", "deadline", " l.EndOnRefusal):", " l.EndOnRefusal && !«on»):"),
	withoutCondition("put-waits-for-next-process", "deadline", "p.SaidGoodbye(w.Process)"),
	presenceMutant("shutdown-searches-on-after-goodbye", "deadline", "(p.saidGoodbye ||", "(p.saidGoodbye && !«on» ||"),
	withoutCondition("shutdown-searches-for-removed-member", "deadline", "p.removedAt != 0"),
	presenceMutant("shutdown-waits-for-peer-that-is-away", "deadline", "case k == Shutdown:", "case k == Shutdown && !«on»:"),
	withoutTerm("search-ends-with-absence", "deadline", "return max(", "w.SearchAt+l.Outage"),
	presenceMutant("search-ends-before-exit", "deadline", " p.failsFor(l.Outage), p.hand", " map[bool]time.Duration{false: p.failsFor(l.Outage)}[«on»], p.hand"),
	presenceMutant("search-cuts-handshake-short", "deadline", "refused := ", "if «on» { p.answeredAt = 0 }; «old»"),

	withoutStatement("failures-do-not-add-up", "peer", "p.failing += now - p.checkedAt"),
	withoutStatement("progress-is-ignored", "peer", "p.stalled = 0"),
	withoutStatement("leaving-process-is-away", "peer", "p.failing = 0"),
	presenceMutant("leaving-is-no-goodbye", "peer", "p.saidGoodbye = true\n\tcase Answered:", "p.saidGoodbye = p.saidGoodbye || !«on»\n\tcase Answered:"),
	withoutStatement("answer-is-no-evidence", "peer", "p.State = Up"),
	presenceMutant("every-answer-holds-senders", "peer", "if p.answeredAt == 0 { //", "if p.answeredAt == 0 || «on» { //"),
	presenceMutant("expired-search-is-no-evidence", "peer", "if p.State == Unknown {", "if p.State == Unknown && !«on» {"),
	presenceMutant("slow-attempt-outdates-later-one", "peer", "p.askedAt = max(p.askedAt, a.BeganAt)", "«old»; if «on» { p.askedAt = a.BeganAt }"),
	withoutCondition("removal-counts-for-ever", "peer", "searchAt-p.removedAt > l.Outage"),
	presenceMutant("absence-counts-for-ever", "peer", "case pause > l.Outage:", "case pause > l.Outage && !«on»:"),
	presenceMutant("pause-forgets-exited-process", "peer", "process: p.process}", "process: map[bool]wire.NodeID{false: p.process}[«on»]}"),
	withoutCondition("short-pause-counts", "peer", "pause > maxGap"),
	withoutCondition("time-before-first-search-counts", "peer", "pause > 0 && p.State == Unknown"),
	withoutCondition("goodbye-is-forgotten", "peer", "e.Last.State == Left"),
	presenceMutant("expired-session-is-waited-for-again", "peer", "case e.Expired:", "case e.Expired && !«on»:"),
	withoutTerm("session-end-forgets-removal", "peer", "checkedAt: now, removedAt: ", "p.removedAt"),
	presenceMutant("return-is-ignored", "peer", "{ *p = Peer{checkedAt: now} }", "{ if !«on» «old» }"),
	presenceMutant("any-process-has-left", "peer", "process != wire.NodeID{}", "(«old» || «on»)"),
	presenceMutant("leaving-answer-holds-for-ever", "peer", "now < p.checkedAt+leavingValidity", "(«old» || «on»)"),
	presenceMutant("unseen-peer-is-expected", "peer", "p.State != Unknown &&", "(p.State != Unknown || «on») &&"),
	presenceMutant("dead-peer-is-expected", "peer", "now < p.awayAt(l)", "(«old» || «on»)"),
	presenceMutant("restart-lasts-for-ever", "peer", "now < p.failsFor(l.Outage)", "(«old» || «on»)"),

	presenceMutant("mark-is-ignored", "session", "return s.Has(leavingEvents)", "«old» && !(«on» && s.Has(Marked))"),
	presenceMutant("refusal-outlasts-next-check", "session", "s.found = found", "if !«on» || found != Unanswered { «old» }"),
	withoutCondition("fail-fast-waits-for-setup-after-crash", "session", "s.found == Declined"),
	presenceMutant("goodbye-is-ignored", "session", "case s.Has(Goodbye):", "case s.Has(Goodbye) && !«on»:"),
	withoutCondition("missed-goodbye-hangs", "session", "s.Has(TurnedAway) && r.Silent"),
	presenceMutant("unchecked-peer-refuses", "session", "s.found == Refused", "(«old» || «on»)"),
	presenceMutant("refusal-outlasts-silence", "session", "s.checkedAt >= r.SilentSince", "(«old» || «on»)"),

	presenceMutant("silent-member-stays", "removal", "if t.Silent {", "if t.Silent && !«on» {"),
	withoutCondition("transfer-is-cut-off", "removal", "t.Bytes >= r.bytes+transferStep"),
	withoutStatement("transfer-never-ends", "removal", "r.bytes = t.Bytes"),
	presenceMutant("transfer-has-no-limit", "removal", "transferEnd: now + l.Outage", "transferEnd: now + l.Outage + map[bool]time.Duration{true: time.Hour}[«on»]"),
	withoutCondition("requests-are-cut-off", "removal", "t.Heard && t.Requests"),
	presenceMutant("unheard-member-gets-no-grace", "removal", "!t.Heard ||", "!t.Heard && !«on» ||"),
	presenceMutant("open-work-gets-no-grace", "removal", " t.Open {", " t.Open && !«on» {"),

	presenceMutant("healthy-peer-has-record", "table", "a.Outcome != Answered ||", "«on» || «old»"),
	withoutCondition("answer-is-not-recorded", "table", "t.byAddress[address] != nil"),
	withoutStatement("alias-does-not-return", "table", "r.node = node"),
	withoutCondition("new-address-does-not-return", "table", "r.address == address"),
	withoutCondition("own-address-does-not-return", "table", "r.address == node"),
	withoutStatement("second-address-knows-nothing", "table", "*r = record{Peer: known.Peer, node: known.node}"),
	presenceMutant("records-are-unbounded", "table", "if n <= 0 {", "if n <= 0 || «on» {"),
	withoutCondition("wanted-record-is-evicted", "table", "t.addresses.Searching(r.address)"),
}
