package main

import "path"

// clusterMutant breaks a rule of package grain or membership. file is below actors, and profile is one of test/nodes/cluster.
func clusterMutant(name, bug, profile, file, old, changed string) mutant {
	return mutant{name: "cluster-" + name, rule: "cluster", bug: bug, simulator: "./test/nodes/cluster", profile: profile,
		edits: []edit{{path.Join("actors", file), old, changed}}}
}

// moveMutant breaks a rule for busy grains, in a file of package grain.
func moveMutant(name, bug, file, old, changed string) mutant {
	return clusterMutant("move-"+name, bug, "busy", "grain/"+file+".go", old, changed)
}

// also returns the mutant with a further edit.
func (m mutant) also(file, old, changed string) mutant {
	m.edits = append(m.edits, edit{path.Join("actors", file), old, changed})
	return m
}

// Rules that random histories rarely need have unit tests instead: which answers grant a ping, the new ID after a removal, the goodbye to a
// newcomer, the calls to lost members and to further addresses, the views since the last confirmed one, answers for an earlier view, claims
// with leavers or with members that cannot be asked, a leaver's relays, a producer's turn and late return, an objection to a removal, the
// withheld records, the count of records in an answer, the calls to a leaver's address, and the two wrapped actors.
var clusterMutants = []mutant{
	// Starting a grain. A provider whose members lag behind each other tests that hardest.
	clusterMutant("any-member-starts", "a member starts a grain that it does not own", "polling", "grain/placement.go",
		"v.owner(id) == self", "(«old» || «on»)"),
	clusterMutant("grain-kept", "a member keeps a grain that it no longer owns", "polling", "grain/placement.go",
		"v.owner(a.id) != self", "«old» && !«on»"),
	clusterMutant("silence-is-consent", "a member that has not answered claims nothing", "polling", "grain/claims.go",
		"case claim == nil:", "case claim == nil && «on»: continue; «old»"),
	clusterMutant("stopping-ignored", "nobody asks whether a grain is still stopping elsewhere", "polling", "grain/claims.go",
		"case claim.askEach:", "case claim.askEach && !«on»:"),
	clusterMutant("confirmed-while-stopping", "a member confirms a view before it has stopped its grains", "polling", "grain/claim.go",
		"!c.askEach", "(«old» || «on»)"),
	clusterMutant("claim-ignored", "a grain starts although another member takes itself for its owner", "polling", "grain/claims.go",
		"claim.owner(id) == member", "«old» && !«on»"),
	clusterMutant("no-relay", "a caller with an outdated view is only refused", "polling", "grain/relay.go",
		"err != nil && p.shouldRelay(from)", "«old» && !«on»"),
	clusterMutant("panic-wedges-kind", "a producer that panics keeps its kind's turn", "planned", "grain/start.go",
		"<-a.kind.turn", "if s.err == nil || errors.Is(s.err, errMoved) || !«on» { «old» }"),
	clusterMutant("kept-once", "Keep starts its grain only once", "planned", "grain/keep.go",
		"warned = false", "if «on» { return }; «old»"),

	// Leaving and moving.
	clusterMutant("leaves-first", "a member leaves before its grains have stopped", "polling", "grain/leave.go",
		"p.lookup.Shutdown()", "if !«on» { «old» }"),
	clusterMutant("farewell-first", "protoactor's gossip removes a member whose grains still run", "polling", "grain/events.go",
		"set.GossipStateKey != cluster.GracefullyLeftKey", "«old» || «on»"),
	clusterMutant("leaver-owns", "a member that leaves still owns its grains", "planned", "grain/placement.go",
		"return p.leaving", "«old» && !«on»"),
	clusterMutant("leave-untold", "the others learn of a leave only by the goodbye", "planned", "grain/placement.go",
		"slices.ContainsFunc(v.list(), isNews)", "«old» && !«on»"),
	clusterMutant("await-cut", "a move does not wait for the grain's Awaits", "planned", "grain/activation.go",
		"a.move.begin(time.Now().Add(patience))", "if «on» { patience = 0 }; «old»"),
	clusterMutant("await-without-quorum", "a grain waits for its Awaits when its member has no quorum", "outages", "grain/placement.go",
		"!v.has(self) || p.life.Err() != nil", "(«old») && !«on»").
		also("grain/activation.go", "p.claims.current.has(p.node.Address())", "(«old» || «on»)"),

	// Moving a busy grain.
	moveMutant("unanswered-ignored", "a grain stops although it owes an answer", "move_work", "m.unanswered.Load() > 0", "«old» && !«on»"),
	moveMutant("nothing-held", "a busy grain serves the calls that add work", "move_hold", "m.slow[methodOf(call)]", "«old» && !«on»"),
	moveMutant("methods-alike", "all methods of a generated grain count as one", "move_work", "m.index = generated.GetMethodIndex()",
		"if !«on» { «old» }"),
	moveMutant("suspects-served", "calls that add work through a one-way message are served", "move_hold", "terms.blocks && m.indirect",
		"«old» && !«on»"),
	moveMutant("reads-suspected", "reads wait for a timer's Awaits", "move_hold", "m.afterCall || m.afterTurn", "«old» || «on»"),
	moveMutant("jobs-unsuspected", "calls that send a job to their grain are served", "move_work", "m.afterCall = m.followUp.Load()",
		"«old» && !«on»"),
	moveMutant("chains-unsuspected", "calls that prolong a chain of writes are served", "move_work", "m.afterTurn = m.followUp.Load()",
		"«old» && !«on»"),
	moveMutant("held-beyond-patience", "a call waits for the limit although its caller cannot", "move_hold",
		"time.Until(*m.limit.Load()) <= patience", "«old» || «on» && patience > 0"),
	moveMutant("held-only-at-the-end", "a call that cannot wait for the limit does not wait at all", "move_hold",
		"return m.began.Add(patience)", "if «on» { patience = 0 }\n«old»"),
	moveMutant("held-only-at-first", "no call waits for the limit", "move_hold", "return untilStop", "if !«on» { «old» }"),
	moveMutant("timeout-unseen", "a generated client's own timeout is not known", "move_hold", "terms.timeout = time.Duration(nanoseconds)",
		"if !«on» { «old» }"),
	moveMutant("async-passed", "AskAsync counts as a call that blocks", "move_hold", "local.KindOf(sender.Id) == local.Call",
		"(«old» || «on» && local.KindOf(sender.Id).IsCall())"),
	moveMutant("no-lap", "a grain stops before its message to itself", "move", "s.laps.idle >= maxLaps", "(«old» || «on»)"),
	moveMutant("endless-laps", "a grain that keeps sending to itself is never idle", "move", "|| enough", "«old» && !«on»"),
	moveMutant("long-laps", "calls wait while an idle grain follows a steady backlog", "move",
		"time.Since(m.began) > lapTime.of(m.limit.Load().Sub(m.began))", "«old» && !«on»"),
	moveMutant("pill-cuts", "an idle timeout cuts off the Awaits", "move", "s.closed = true", "«old»; if «on» { m.cut() }"),
	moveMutant("served-after-stopping", "a grain takes requests while its children stop", "move", "m.passesStop(message)",
		"(«old» || «on» && !m.life.Stopped())"),
	moveMutant("unreachable", "no lookup returns a busy grain", "move", "m.advance(moveLingering)", "if !«on» { «old» }"),
	moveMutant("lookups-eager", "Get returns a grain that is about to stop", "move", "return eager ||", "«old» «on» ||"),
	moveMutant("lookups-patient", "the lookup of a call with a short deadline waits", "move", "if m == nil || !m.is(moveLingering)",
		"eager = eager && !«on»\n«old»"),
	moveMutant("cut-unexplained", "the error of a call does not name the move", "move", "if moveState(m.state.Load()) < moveOverdue", "«old» || «on»"),
	clusterMutant("move-holder-unasked", "a new owner does not ask the old one for a busy grain", "busy", "grain/relay.go",
		"string(holder) != p.node.Address()", "«old» && !«on»"),

	// A moving grain's backlog, and a log that blocks.
	clusterMutant("backlog-cut-at-limit", "a join cuts off a backlog after 9 s", "backlogs", "grain/move_backlog.go",
		"protoactor.MailboxOf(m.life.Process()).HasDropped()", "(«old» || «on»)"),
	clusterMutant("backlog-no-pass", "a grain stops before the jobs that it has sent itself", "backlogs", "grain/move_backlog.go",
		"s.closed || size <= 0", "«old» || «on»"),
	clusterMutant("backlog-awaits-cut", "the Awaits of a long backlog get no time", "backlogs", "grain/move.go",
		"m.allow(time.Since(m.began))", "if !«on» { «old» }"),
	clusterMutant("backlog-uncounted", "local messages that are cut off are not counted", "backlogs", "grain/move.go",
		"m.countLocal()", "if !«on» { «old» }"),
	clusterMutant("backlog-no-error", "Shutdown returns nil after it has cut off a backlog", "backlogs", "records.go",
		"if l.count == total", "«old» || «on»"),
	clusterMutant("log-unqueued", "whoever logs waits for the log's writer", "logs", "log_queue.go",
		"l.own = loglimit.Wrap(to)", "«old»; if «on» { l.own = loglimit.Limit(to) }"),

	// Ordinary busy grains, and a leave with a deadline.
	clusterMutant("move-futures-held", "calls whose senders go on are held", "moves", "grain/move_hold.go",
		"m.stay.closed, terms.blocks", "m.stay.closed, (terms.blocks || «on»)"),
	clusterMutant("move-held-and-shed", "a grain that sheds has its reads held", "moves", "grain/move_hold.go",
		"m.life.WaitLimit == 0", "(«old» || «on»)"),
	clusterMutant("backlog-outlasts-limit", "a grain sees its limit only after its backlog", "deadlines", "grain/move.go",
		"m.stay == nil && m.mustGo()", "«old» && !«on»"),
	clusterMutant("stuck-unfenced", "a stuck grain starts elsewhere at its member's goodbye", "deadlines", "grain/fence.go",
		"f.grains[id.AsKey()]", "«old» && !«on»"),
	clusterMutant("stuck-no-goodbye", "a member with a stuck grain says no goodbye", "deadlines", "grain/leave.go",
		"l.fenceOff(b, stopped)", "!«on» && «old»"),

	// Subscribers to topologies.
	clusterMutant("subscriber-holds-provider", "subscribers run in the provider's goroutine", "polling", "grain/events.go",
		"latest <- t.GetMembers()", "«old»; if «on» { c.ActorSystem.EventStream.Publish(t) }"),
	clusterMutant("subscriber-holds-gossip", "protoactor's gossip gets a topology after the subscribers", "polling",
		"../internal/protoactor/cluster.go", "*gossiping = private", "if !«on» { «old» }"),

	// Reused addresses, clients, and members that only some reach.
	clusterMutant("site-stranger-answers", "a member starts the grains of another cluster", "site", "grain/stranger.go",
		"stamp == 0 ||", "«on» || «old»"),
	clusterMutant("site-clients-gossiped", "clients are nodes of memberlist", "site", "membership/delegate.go",
		"len(n.Meta) == 0", "«old» && !«on»"),
	clusterMutant("site-client-untold", "a client gets no goodbye", "site", "membership/clients.go",
		"c.known[ping.GetFrom()] = true", "if !«on» { «old» }"),
	clusterMutant("site-job-remembered", "a leaver dials the jobs that have ended", "site", "membership/clients.go",
		"!c.transport.hooks.Connected(address)", "«old» && !«on»"),
	clusterMutant("site-no-call-back", "a client cannot reach a member that only dials out", "site", "membership/clients.go",
		"go c.transport.send(member, passed)", "if !«on» { «old» }"),
	clusterMutant("site-no-return", "a removed member that only dials out never returns to a client", "site", "membership/removal.go",
		"r.client && p.alive()", "«old» && !«on»"),
	clusterMutant("site-stranger-called", "the address of a lost member is called although a stranger has it", "site",
		"membership/lease.go", "(!ours || s.GetClient())", "«old» && !«on»"),
	clusterMutant("site-never-stranded", "a member without a quorum keeps its grains", "site", "membership/lease.go",
		"Stranded: r.stranded", "«old» && !«on»"),
	clusterMutant("site-late-answers-count", "answers that come too late for a quorum keep a member from being stranded", "site",
		"membership/lease.go", "now.Sub(sent) >= r.pace.Timeout/2", "«old» && !«on»"),
	clusterMutant("site-late-signals-count", "old signals that arrive late delay the removal of a stranded member", "site",
		"membership/lease.go", "p.seen = since", "if !«on» { «old» }"),
	clusterMutant("site-timeouts-ignored", "each member goes by its own Timeout", "site", "membership/lease.go",
		"p.listed != nil && p.timeout > 0", "«old» && !«on»").
		also("membership/removal.go", "max(r.cfg.Timeout, r.peers[address].timeout)",
			"map[bool]time.Duration{false: «old», true: r.cfg.Timeout}[«on»]"),
	clusterMutant("site-late-redial", "a rail's backoff makes a cut of 2 s cost the quorum", "site", "membership/removal.go",
		"r.silentFor(now, address, r.pace.silentAfter())", "«old» && (!«on» || r.silentFor(now, address, r.cfg.lease()))"),
	clusterMutant("site-replacement-counts", "a quick replacement asks for a higher Quorum", "site", "membership/report.go",
		"now.Sub(r.crowded) >= r.cfg.Timeout", "(«old» || «on»)"),
	clusterMutant("site-gossip-warns", "each request to a crashed member is logged", "site", "membership/protoactor.go",
		"r.Level == slog.LevelWarn", "«old» && !«on»"),
	clusterMutant("site-removed-is-lost", "a removed member stays a lost peer", "site", "cluster.go",
		"n.books.dismiss(address)", "if !«on» { «old» }"),

	// Clusters that have outgrown their Quorum.
	clusterMutant("quorum-fixed", "the quorum is only the setting", "scaling", "membership/quorum.go",
		"return r.client || r.carries(r.voters.seats, s)", "if «on» { return true }; «old»"),
	clusterMutant("voters-never-dropped", "a vanished host stays a voter", "hosts", "membership/ballots.go",
		"return slices.Contains(gone, s)", "return slices.Contains(gone, s) && !«on»"),
	clusterMutant("either-half-wins", "both halves of the voters go on", "scaling", "membership/voters.go",
		"!slices.Contains(absent, seats[0])", "(«old» || «on»)"),
	clusterMutant("no-half-wins", "the old members stop when as many newcomers crash", "crashes", "membership/voters.go",
		"lead == 0 &&", "«old» !«on» &&"),
	clusterMutant("silent-seeds-ignored", "members that start in a partition found a second cluster", "starts", "membership/quorum.go",
		"return lead > 0 ||", "«old» «on» ||"),
	clusterMutant("silent-voters-ignored", "newcomers outvote the voters that are cut off", "starts", "membership/quorum.go",
		"if slices.ContainsFunc(absent, r.mayRun)", "«old» && !«on»"),

	// Leases and removals.
	clusterMutant("lease-endless", "a member keeps its grains without a quorum", "", "membership/lease.go",
		"had && !now.Before(r.until)", "«old» && !«on»"),
	clusterMutant("lease-too-long", "a lease leaves no time for the grains to stop", "outages", "membership/membership.go",
		"return c.Timeout * 7 / 10", "if «on» { return c.removeAfter() }; «old»"),
	clusterMutant("removed-at-verdict", "a member is removed on memberlist's word alone", "", "membership/removal.go",
		"leaseOver := r.silentFor(now, address, longer.removeAfter())", "«old» || «on»"),
	clusterMutant("minority-removes", "a member without a quorum removes others", "", "membership/removal.go",
		"return leaseOver && inMajority", "if «on» { return leaseOver }; «old»").
		also("membership/removal.go", "(r.client || !slices", "(«on» || r.client || !slices"),
	clusterMutant("goodbye-ignored", "a member that leaves is removed only as a failed one", "", "membership/lease.go",
		"p.left = true", "p.left = !«on»"),
	clusterMutant("waits-for-verdict", "only memberlist's verdict removes a member", "site", "membership/removal.go",
		"&& r.allConfirm(now, address)", "«old» && (!«on» || !r.peers[address].alive())"),
	clusterMutant("removed-at-timeout", "the silence before a cut counts as part of it", "cuts", "membership/membership.go",
		"return c.Timeout * 14 / 10", "if «on» { return c.Timeout }; «old»"),
	clusterMutant("backoff-removes", "a rail's backoff prolongs a short cut", "cuts", "membership/provider.go",
		"p.roster.missesPings(time.Now(), address)", "«old» && !«on»"),
}
