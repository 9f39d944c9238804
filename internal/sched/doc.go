// Package sched decides which rails carry a session's traffic. It is pure: measurements and the time come in, decisions go out.
//
// Every decision compares the same thing: when each path would deliver the traffic in question, given its rate, round-trip time and
// packet loss (delivery.go).
//
//   - The lead is the path that would serve the session's present load best on its own (lead.go).
//   - Each message batch, operation or chunk goes to the carrier that would deliver it first ([Path.Finish]). A path that is more likely
//     to stall than the lead must be ahead by the length of such a stall. Small traffic stays on one home path until a queue builds there.
//   - Data measures a path. Probes only guess at the rate of an idle one, and a bounded share of data then tests the guess.
//   - A path is degraded if another would deliver many chunks before it delivers one (degraded.go). It is then set aside, unless the load
//     is so large that it still helps. A standby stands in for degraded active paths, and a drain does not rely on one.
//
// [Scheduler.Review] applies these judgments, roles and probation, and starts the probes that measure idle paths. Each constant needs a
// test that fails without it, and a row in test/sim/constants.
//
// Owner: the session, under its lock.
//
// Invariant: if any path is up and not Unused, there is a carrier, and the lead and the home path are carriers.
//
// Start reading at scheduler.go, then delivery.go and pick.go.
package sched
