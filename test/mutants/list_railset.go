package main

const (
	fleet = "./test/sim fleet"

	railsetCutOffFile     = "endpoint/railset/cutoff.go"
	railsetDrainFile      = "endpoint/railset/drain.go"
	railsetInventoryFile  = "endpoint/railset/inventory.go"
	railsetMembershipFile = "endpoint/railset/membership.go"
	railsetOutageFile     = "endpoint/railset/outage.go"
	railsetReportsFile    = "endpoint/railset/reports.go"
	railsetSteeringFile   = "endpoint/railset/steering.go"
	railsetSurveyFile     = "endpoint/railset/survey.go"
	railsetTableFile      = "endpoint/railset/table.go"
)

// railsetMutants break drains, roles, path reports and the list of rails.
var railsetMutants = []mutant{
	{name: "fleet-drain-confirmed-early", rule: "drain", simulator: fleet, bug: "the peer's drain is confirmed while data is in flight on its NIC",
		edits: []edit{{railsetDrainFile, `r.policy.Drained && !s.view.lane(r.ID).vacant`, `«old» && !«on»`}}},
	{name: "fleet-drain-takes-old-confirmation", rule: "drain", simulator: fleet, bug: "the confirmation of an earlier drain completes a later one",
		edits: []edit{{railsetDrainFile, `s.vacated.received.serial >= s.reports.ours.Serial`, `(«old» || «on» && s.vacated.received.serial > 0)`}}},
	{name: "fleet-drain-ignores-inbound", rule: "drain", simulator: fleet, bug: "a drain returns before the peer has measured the other rails",
		edits: []edit{{railsetDrainFile, `strict && inbound != (verdict{})`, `«old» && !«on»`}}},
	{name: "fleet-drain-ignores-own-data", rule: "drain", simulator: fleet, bug: "a drain returns while the draining node's data is in flight",
		edits: []edit{{railsetDrainFile, `r.policy.Drained && lane.vacant`, `(«old» || «on»)`}}},
	{name: "fleet-drain-ignores-handshakes", rule: "drain", simulator: fleet, bug: "the drain of an unconnected NIC does not wait for the peer",
		edits: []edit{{railsetDrainFile, `confirmed || !heard`, `«old» || «on»`}}},
	{name: "fleet-last-path-drained", rule: "drain", simulator: fleet, bug: "the last path to a peer is drained without force",
		edits: []edit{{railsetDrainFile, `last && !d.force`, `«old» && !«on»`}}},
	{name: "fleet-drains-rely-on-each-other", rule: "drain", simulator: fleet, bug: "of two drains at once, each counts on the other's NIC",
		edits: []edit{{railsetDrainFile, `!t.DependsOn(path, unavailable)`, `(«old» || «on»)`}}},
	{name: "fleet-drained-rail-stays-active", rule: "drain", simulator: fleet, bug: "the scheduler is not told of a drain",
		edits: []edit{{railsetSteeringFile, `case p.Drained:`, `case p.Drained && !«on»:`}}},
	{name: "fleet-forced-drain-falls-back", rule: "drain", simulator: fleet, bug: "a forced drain moves traffic onto a drained NIC",
		edits: []edit{{railsetCutOffFile, `p.Drained && c.active`, `«old» && !«on»`}}},
	{name: "fleet-empty-lane-unnoticed", rule: "drain", simulator: fleet, bug: "a set that owes a confirmation does not watch its lanes",
		edits: []edit{{railsetSteeringFile, `s.owesConfirmation() ||`, `s.owesConfirmation() && !«on» ||`}}},
	{name: "fleet-planned-loss-counts", rule: "drain", simulator: fleet, bug: "unplugging a drained NIC counts as a failure",
		edits: []edit{{railsetMembershipFile, `e.Carried && !planned`, `e.Carried && (!planned || «on»)`}}},
	{name: "fleet-standby-is-active", rule: "roles", simulator: fleet, bug: "a standby rail carries data beside active ones",
		edits: []edit{{railsetSteeringFile, `case p.Role == paths.Standby:`, `case p.Role == paths.Standby && !«on»:`}}},
	{name: "fleet-no-opening-grace", rule: "roles", simulator: fleet, bug: "a session that begins on a standby rail sends there at once",
		edits: []edit{{railsetSteeringFile, `return now < o.until`, `«old» && !«on»`}}},
	{name: "fleet-handshake-without-report", rule: "roles", simulator: fleet, bug: "the acceptor sends before it knows the opener's roles",
		edits: []edit{{railsetReportsFile, `s.reports.restricted`, `«old» && !«on»`}}},
	{name: "fleet-old-report-wins", rule: "paths", simulator: fleet, bug: "a report that another has overtaken replaces it",
		edits: []edit{{railsetReportsFile, `theirs.Serial <= old.Serial`, `(«old» && !«on» || theirs.Serial == old.Serial)`}}},
	{name: "fleet-change-during-survey-lost", rule: "paths", simulator: fleet, bug: "a change during a survey starts no other one",
		edits: []edit{{railsetSurveyFile, `	if again {`, `	if again && !«on» {`}}},
	{name: "fleet-removed-rails-not-listed", rule: "paths", simulator: fleet, bug: "the acceptor is not told which rails the opener has removed",
		edits: []edit{{railsetInventoryFile, `if v.railSerial <= v.railsSent {`, `if v.railSerial <= v.railsSent || «on» {`}}},
	{name: "fleet-number-reused-at-once", rule: "paths", simulator: fleet, bug: "a new rail gets the number of one that is still stopping",
		edits: []edit{{railsetTableFile, `!t.stopping[id] &&`, `(!t.stopping[id] || «on») &&`}}},
	{name: "fleet-outage-from-the-start", rule: "6", simulator: fleet, bug: "an outage counts from the start of the session",
		edits: []edit{{railsetOutageFile, `	return o.due.expire(now)`, `	if «on» {
		o.due = alarm(o.notBefore + limit)
	}
«old»`}}},
}
