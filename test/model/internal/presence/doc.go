// Package presence checks endpoint/flow/presence, which decides how long a node waits for a peer. Unlike the other models, it runs the
// product's code.
//
// It checks the rows of the manual's tables, and then every sequence of events and pauses up to a length. After each event it asks for
// the deadline of every kind of waiter, and judges that by the history alone:
//
//   - Fresh evidence: no waiter gives up before this node has looked for the peer for the outage limit, and no message is dropped without
//     an attempt that began after its waitlist filled.
//   - No endless wait: each waiter has a deadline, which is no later than the contract says, or an attempt that is in progress.
//   - No old grudge: what happened before a pause of more than the outage limit changes no deadline.
//
// Usage: go run ./test/model presence. That checks the lengths 1 to 6.
package presence
