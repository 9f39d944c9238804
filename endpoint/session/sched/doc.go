// Package sched is not for applications, and may change in any release. It decides which rails carry a session's traffic. It is pure:
// measurements and the time come in, decisions go out.
//
// Each batch, operation or chunk goes to the carrier that would deliver it first, given its rate, round-trip time and packet loss
// ([Path.Finish]). [Scheduler.Review] chooses the carriers, the lead and the home path, and starts probes. The design and its terms are in
// docs/internals/decisions/0025-rails-are-compared-by-delivery-time.md. Start reading at scheduler.go, then delivery.go and pick.go.
//
// Owner: the session, under its lock.
// Invariant: if any path is up and not Unused, there is a carrier, and the lead and the home path are carriers.
package sched
