// Package inbound is not for applications, and may change in any release. It divides a node's memory budget among the windows that it
// grants to its peers, for messages and for streams.
//
// It is a state machine without goroutine, lock or clock. Its owner reports what peers hold and demand, calls [Budget.Plan], and sends the
// resulting notices. Package actors/internal/inlet does that in a node, and test/sim/traffic from a seed. The sender's side is in
// endpoint/flow/outbound/window.go.
//
// # The budget
//
//	├────────── held ──────────┼──────────── spare ─────────────┤ ─ ─ overdue ─ ─ ┤
//	 in mailboxes, also from    ├── promised ──┼───── free ─────┤  credit that a peer has
//	 ended sessions; streams'    credit that peers have            neither used nor returned
//	 windows                     and have not used                 within a second
//
// Every threshold is a fraction of what is spare, so only held bytes block a sender for longer than that second.
//
//   - claims.go: a message that does not fit its window is granted its size, in turn.
//   - shares.go: each peer has a share of credit that follows its traffic. A window grows to it when its sender is blocked, and shrinks
//     to it when another needs the memory.
//   - pause.go: an actor that holds too much is paused for the peers that have a backlog at it.
//
// # Invariants
//
//   - No window grows beyond what is free. What peers can send therefore exceeds the limit only by their overdue credit.
//   - Overdue credit of peers that respond never takes the total beyond twice the limit.
//   - The estimate of how much one peer's messages grow withholds at most an eighth of the budget from the others, for at most a second.
//   - A peer has at most one unconfirmed Resize.
//   - A peer is notified of every paused actor before it gets more credit than their allowances let through.
package inbound
