// Package sched decides which rails carry a session's traffic. It is pure: measurements and the time come in, decisions go out.
//
// It decides in two steps. [Scheduler.Review] runs at each heartbeat and selects the carriers: the paths of the preferred role that
// are not far slower or lossier than the rest, or on probation. Each message batch, operation or chunk then goes to the carrier that
// would deliver it first ([Path.Finish]), except that small traffic stays on one home path until a queue builds there.
//
// Owner: the session, under its lock.
//
// Invariant: if any path is up and not Unused, there is a carrier, and the home path is one.
//
// Start reading at scheduler.go, then pick.go.
package sched
