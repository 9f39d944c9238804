// Package presence is not for applications, and may change in any release. It decides whether a peer has gone, and for how long each kind
// of waiter waits for it. Other packages report what they see of a peer, and ask [Limits.Deadline]. None of them remembers a goodbye or a
// refusal itself.
//
// A [Session] collects the events of one session. When that ends, a [Table] takes over, with one record for each address. Both yield a
// [Peer], whose [State] is the latest evidence:
//
//	Unknown ──► Up ◄──► Silent ◄──► Refusing
//	   ▲        │          │            ▲
//	   │        ▼          ▼            │
//	   │     Leaving ◄──► Left ─────────┘
//	   │
//	   └── from any state without a session, after a pause of more than Limits.Outage
//
// A peer is *away* once this node has tried to reach it for Limits.Outage, and failed. That is a deadline and not a state, because the
// passing of time alone can bring it about. A peer that has held up a sender is *followed*, so that no such pause occurs (follow.go).
//
// # Invariants
//
//   - Only time in which this node was looking for a peer counts against that peer.
//   - A message is dropped only after an attempt that began when its waitlist was full. The exception is a reply to a process that has
//     said goodbye.
//   - A wait without a deadline has a reason that ends by itself: a session, or an attempt in progress.
//
// The package has no goroutine, lock or clock. Times are those of the node's monotonic clock, and positive.
// test/model checks the invariants on every short sequence of events.
//
// Start reading at deadline.go.
package presence
