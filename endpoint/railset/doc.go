// Package railset is not for applications, and may change in any release. It decides which rails an endpoint has and what each may carry.
// It applies path plans, roles and drains, adds and replaces sibling connections, and limits outages.
//
// A [Set] is a deterministic state machine without goroutines, clocks or I/O. Its owner, the endpoint actor or the simulator, repeats:
//
//	view := set.Observe(now, session, closing) // under the session's lock
//	actions := set.Step(now, view, event)      // without it
//	snapshot := set.Snapshot()                 // publish this first, ...
//	for _, action := range actions { ... }     // ... and then carry out the actions, in order
//
// The owner also sends [Tick] at [Set.Deadline], and [LanesChanged] when [Snapshot.Outdated] turns true after a call into the session.
// Other goroutines read the latest [Snapshot], and change the set only by sending events to its owner.
//
// The two ends of a session are not alike. The opener, which connected first, plans paths and dials all rails. The acceptor has the rails
// that the opener dials. Both derive each rail's policy from the same two path reports, and each restricts only what it sends itself.
//
// # Invariants
//
//   - A rail's number is not reused until [RailStopped], so no message from a rail's actor is attributed to its successor.
//   - A lane has its rail's role before the rail gets a connection.
//   - Nothing is concluded from a view that an action of the same step has outdated. The set waits for the next view instead.
//   - The peer's drain is confirmed only when this end has nothing in flight on the drained rails and sends nothing more there.
//   - At most one survey and one search run at a time.
//
// Start reading at events.go and actions.go, then set.go. Roles are in steering.go, and drains in drain.go.
package railset
