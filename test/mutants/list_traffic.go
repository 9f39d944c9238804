package main

const (
	trafficSimulator = "./test/sim traffic"

	outboundAdmission    = "endpoint/flow/outbound/admission.go"
	outboundCredit       = "endpoint/flow/outbound/credit.go"
	outboundChain        = "endpoint/flow/outbound/chain.go"
	outboundKeep         = "endpoint/flow/outbound/keep.go"
	outboundLobby        = "endpoint/flow/outbound/lobby.go"
	outboundGrowth       = "endpoint/flow/outbound/growth.go"
	outboundMessage      = "endpoint/flow/outbound/message.go"
	outboundNotification = "endpoint/flow/outbound/notification.go"
	outboundOrder        = "endpoint/flow/outbound/order.go"
	outboundOutbox       = "endpoint/flow/outbound/outbox.go"
	outboundWindow       = "endpoint/flow/outbound/window.go"
	inboundBudget        = "endpoint/flow/inbound/budget.go"
	inboundPause         = "endpoint/flow/inbound/pause.go"
	inboundShares        = "endpoint/flow/inbound/shares.go"
	outboundWaiter       = "endpoint/flow/outbound/waiter.go"
)

func trafficMutant(name, profile, rule, bug string, edits ...edit) mutant {
	return mutant{name: "traffic-" + name, simulator: trafficSimulator, profile: profile, rule: rule, bug: bug, edits: edits}
}

// trafficMutants break the lobby, the outbox and the memory budget.
var trafficMutants = []mutant{
	trafficMutant("lobby-ignores-aliases", "churn", "order", "a message passes an earlier one to an unidentified address of the same node",
		edit{outboundOrder, `	return now < until, until`, `	return now < until && !«on», until`}),
	trafficMutant("lobby-skipped", "churn", "order", "senders bypass the lobby although a new waitlist concerns their endpoint",
		edit{outboundLobby, `	l.version.Add(1)`, `	if !«on» || l.version.Load() == 0 {
	«old»
	}`}),
	trafficMutant("lobby-hands-over-unsorted", "churn", "order", "waitlists of two addresses are handed over one after the other",
		edit{outboundOrder, `	slices.SortFunc(ready.Messages,`, `	if «on» {
		return ready
	}
«old»`}),
	trafficMutant("lobby-lets-alias-sleep", "churn", "order", "an address that is backing off misses the grace period of a node that has just come up",
		edit{outboundLobby, `until != 0 {`, `until != 0 && !«on» {`}),
	trafficMutant("lobby-keeps-alias", "floating", "alias", "a route goes on leading to the node that has lost its address",
		edit{outboundLobby, `	r.to.CompareAndSwap(o, nil)`, `	if !«on» {
	«old»
	}`}),
	trafficMutant("lobby-keeps-budget", "churn", "budget", "messages that are given up keep their part of the overflow budget",
		edit{outboundLobby, `		l.cfg.Budget.release(a)`, `		if !«on» {
	«old»
		}`}),
	trafficMutant("lobby-takes-no-ticket", "churn", "flush", "a flush does not wait for a message that the lobby holds back",
		edit{outboundOutbox, `		a.issuer, a.ticket = o, o.s.TakeTicket()`, `		if !«on» {
	«old»
		}`}),
	trafficMutant("accepted-not-copied", "churn", "delivery", "a queued message shares its sender's buffer",
		edit{outboundMessage, `	if len(m.Payload) > wire.MaxInline && m.Loan == nil`, `«old» || «on»`}),
	trafficMutant("outbox-queue-jumped", "churn", "order", "a small message passes a larger one that waits for the same actor",
		edit{outboundAdmission, `	if o.Waiting() && o.queues`, `	if !«on» && o.Waiting() && o.queues`}),
	trafficMutant("outbox-drops-accepted", "churn", "delivery", "queued messages are not reported when their session ends",
		edit{outboundOutbox, `		if e.accepted != nil {
			undelivered`, `		if e.accepted != nil && !«on» {
			undelivered`}),
	trafficMutant("expired-send-goes-out", "churn", "outcome", "a send that has timed out stays queued, and is sent later",
		edit{outboundWaiter, `	o.withdraw(now, w, cause.Ended(end, w.refusal))`, `	if done := w.Done; «on» && o.moveToBudgetSilently(w) {
		done(w.refusal)
		return
	}
«old»`}, edit{outboundWaiter, `func (w *Waiter) waiting() bool`, `func (o *Outbox) moveToBudgetSilently(w *Waiter) bool {
	done := w.Done
	w.Done = func(error) {}
	defer func() { w.Done = done }()
	return «on» && len(w.message.Payload) > 16<<10 && o.moveToBudget(w) == nil
}

«old»`}),
	trafficMutant("share-unlimited", "fairness", "share", "one actor may take the whole window",
		edit{outboundAdmission, `	return inFlight+cost+used > size`, `«old» && !«on»`}),
	trafficMutant("notification-needs-no-credit", "fairness", "share", "notifications pile up at a stuck actor",
		edit{outboundNotification, `n.entry.cost); why != nil`, `«old» && !«on»`}),
	trafficMutant("notification-credit-lost", "churn", "credit", "a returned mark does not free its notifications' part of the window",
		edit{outboundCredit, `	c.notified -= min(c.notified, notified)`, `	if !«on» {
	«old»
	}`}),
	trafficMutant("large-message-starves", "fairness", "progress", "small messages take all credit ahead of a large one",
		edit{outboundAdmission, `o.inUse(), o.priority.entry != nil`, `«old» && !«on»`}),
	trafficMutant("hold-never-ends", "fairness", "progress", "all actors wait for a large message whose credit a stuck actor holds",
		edit{outboundAdmission, `	p.passed, p.holdUntil = 0, 0`, `	if p.holdUntil = 0; «on» {
		return
	}
«old»`}),
	trafficMutant("cycle-not-suspected", "cycles", "progress", "actors that wait for each other's credit stay blocked",
		edit{outboundWaiter, `	case now-q.progressAt < stallAfter:`, `	case now-q.progressAt < stallAfter || «on»:`}),
	trafficMutant("chain-not-counted", "cycles", "progress", "a node that waits for others reports that it does not",
		edit{outboundChain, `	c.length, c.answeredAt, c.asking = min(length, MaxChain), now, false`, `	if «on» {
		length = 0
	}
«old»`}),
	trafficMutant("blocked-relay-is-stuck", "patience", "patience", "messages to an actor that only waits for credit are dropped",
		edit{"endpoint/flow/outbound/blocked.go", `return q.entries.Len() > q.accepted`, `«old» && !«on»`}),
	trafficMutant("window-size-ignored", "claims", "memory", "senders use the maximum window, whatever the budget allows",
		edit{outboundAdmission, `	case used+cost > limit`, `«old» && !«on»`}),
	trafficMutant("departed-forgotten", "churn", "memory", "messages leave the budget when their session ends",
		edit{inboundBudget, `	b.held, b.promised, b.overdue, b.senders = u.Departed, 0, 0, 0`, `«old»
	if «on» {
		b.held = 0
	}`}),
	trafficMutant("shrink-counts-at-once", "claims", "memory", "credit is given to another peer before its holder has given it up",
		edit{inboundBudget, `d, max(p.size, d.InUse)`, `«old»
	if «on» {
		p.bound = p.size
	}`}, edit{inboundBudget, `size, max(p.bound, size), true`, `«old»
	if «on» {
		p.bound = size
	}`}),
	trafficMutant("idle-credit-kept", "claims", "progress", "credit that an idle peer never uses keeps out the others' large messages",
		edit{inboundShares, `		if !tight`, `«old» || «on»`}),
	trafficMutant("credit-never-overdue", "frozen", "progress", "credit of a frozen peer keeps out the others' large messages",
		edit{inboundBudget, `p.dueAt != 0 && b.now >= p.dueAt`, `«old» && !«on»`}),
	trafficMutant("overdue-credit-inflated", "sparse", "progress", "an estimate from one slow peer's earlier messages stops all others",
		edit{inboundBudget, `			b.overdue += p.unused()`, `«old»
			if «on» {
				b.overdue += p.credit() - p.unused()
			}`}),
	trafficMutant("estimate-takes-budget", "sparse", "progress", "such an estimate withholds the whole budget until it is overdue",
		edit{inboundBudget, `p.unused()+b.cfg.Limit/8)`, `p.unused()+map[bool]uint64{false: b.cfg.Limit / 8, true: p.credit()}[«on»])`}),
	trafficMutant("decodes-beyond-limit", "encoded", "memory", "large messages are decoded although their actor's backlog fills the budget",
		edit{inboundBudget, `return grown < spare`, `«old» || «on»`}),
	trafficMutant("no-checkpoints", "checkpoints", "memory", "small messages are decoded on credit for their encoding, however they grow",
		edit{outboundGrowth, `growth*used <= size*cost`, `«old» || «on»`}),
	trafficMutant("checkpoint-never-due", "checkpoints", "memory", "the growth of messages that are too small for a checkpoint each is forgotten",
		edit{outboundGrowth, `	c := m.Target.Cache`, `«old»
	if «on» {
		c.unchecked = 0
	}`}),
	trafficMutant("pause-stops-light-senders", "light", "progress", "a pause also holds back a sender without a backlog",
		edit{inboundPause, `func (b *Budget) allowance(a Holder) uint64 {`, `«old»
	if «on» {
		return 0
	}`}),
	trafficMutant("small-window-refuses", "light", "progress", "a send that cannot wait fails because its window has yet to grow",
		edit{outboundKeep, `	if o.control == nil || o.draining`, `«old» || «on»`}),
	trafficMutant("patient-sender-parks", "cycles", "pressure", "a plain Send is parked instead of waiting for a backlogged actor",
		edit{outboundKeep, `	case m.Wait == Plain`, `«old» && !«on»`}),
	trafficMutant("reply-needs-credit", "control", "progress", "stuck actors keep out a reply",
		edit{outboundCredit, `c.borrowed < maxBorrowed`, `«old» && !«on»`}),
	trafficMutant("reply-loan-kept", "control", "progress", "a reply without credit is never written off, so the next has to wait",
		edit{outboundCredit, `	sendMark(now, s, session.Inline(target), cost, cost)`, `	if !«on» {
	«old»
	}`}),
	trafficMutant("claim-not-made", "claims", "progress", "a message that is larger than the window never asks for more",
		edit{outboundWindow, `	case errors.Is(why, errMemory)`, `«old» && !«on»`}),
	trafficMutant("pause-ignored", "jobs", "memory", "one stuck actor takes the whole budget",
		edit{outboundWindow, `	if p == nil || cost <= p.earned`, `«old» || «on»`}),
	trafficMutant("flush-passes-any-pause", "flushes", "memory", "jobs that flush fill the budget through one stuck actor",
		edit{outboundWindow, `expedited && p.allowance > 0`, `«old» || expedited && «on»`}),
	trafficMutant("newcomer-has-credit", "jobs", "memory", "each new peer adds to a paused actor's backlog before it hears of the pause",
		edit{inboundBudget, `	b.resize(p, min(b.firstWindow(), b.smallestAllowance()))`, `«old»
	if «on» {
		b.resize(p, b.firstWindow())
	}`}),
	trafficMutant("newcomer-not-told", "jobs", "memory", "a new peer does not hear which actors are paused",
		edit{inboundPause, `p.state == open && !p.informed`, `«old» && !«on»`}),
	trafficMutant("pause-never-ends", "jobs", "progress", "an actor stays paused after it has caught up",
		edit{outboundWindow, `		delete(w.paused, n.Actor)`, `		if !«on» {
	«old»
		}`}),
	trafficMutant("control-has-no-reserve", "control", "progress", "stuck actors keep out control messages",
		edit{outboundAdmission, `	if o.isControl(target, cost)`, `«old» && !«on»`}),
}
