// Package outbound is not for applications, and may change in any release. It decides when a message to a remote actor may enter a session,
// and queues it until then.
//
// It has two state machines. A node has one [Lobby], which holds messages until their address leads to a session, and each session has one
// [Outbox], which holds them until they have credit. Neither has a goroutine, lock or clock: the caller passes the time in, and calls again
// at the deadline that it is given. Package endpoint adds the locks, timers and blocking calls. test/sim/traffic runs the same code from a
// seed.
//
// # Backpressure
//
//	sender
//	  │ Route.Direct, Lobby.Send
//	  ▼
//	lobby ────── (1) waitlist: half a window for each address ──────┐
//	  │ Outbox.Adopt                                               ├─ (4) overflow budget: one for the node,
//	  ▼                                                            │      for senders that must not wait
//	outbox ───── (2) window: bytes that the peer has not processed ┤
//	  │          (3) share: one target's part of the window ───────┘
//	  ▼
//	session ──── (5) pause: up to 10 ms while the rails are behind
//	  │
//	  ▼
//	peer's mailboxes ── grants return (2); credit marks return (3)
//
// A message that meets limit 1, 2 or 3 fails with rma.ErrWindowFull, waits with its sender ([Waiter]), or goes to the overflow budget.
// The pause refuses nothing: it follows a message that the session has taken, and keeps queues short enough for the CPU's caches.
// The notification of a put needs credit like a message, and delays its put ([Notification]).
//
// Two memory budgets can hold a message back within those limits. The receiver resizes the window (2) and may pause a
// target (window.go). The sender's own [Budget] bounds what its sessions keep (unacked.go). A sender that can wait does, until its
// deadline or until its target is stuck (stuck.go). The message of any other is parked in the outbox (keep.go).
// Decision 0022 lists all rules.
//
// Part of the window is reserved for control messages, and a reply to a future may borrow credit (credit.go).
// Credit pays only for a message's encoding, so small messages that grow when they are decoded get checkpoints (growth.go).
//
// How long a sender waits for a peer without a session is decided by package presence (peers.go).
//
// System messages need no credit. Streams send their data that way, within a window of their own (actors/internal/stream).
// The receiving side of flow control is in actors/internal/inlet and endpoint/flow/inbound.
//
// # Invariants
//
//   - An [Accepted] message enters one session, or is handed back once to be reported as undelivered. Either frees its part of the budget.
//   - Messages to one actor enter its node's session in the order of acceptance, whichever of the node's addresses they were sent to,
//     provided that the address is identified within its grace period. System messages, except Terminated, pass those that wait for credit.
//   - An actor that processes nothing cannot block messages to other actors, and small messages cannot starve a large one.
//
// Owner: one lock guards the lobby with all its routes, and another each outbox with its session. The lobby's is taken first.
//
// Start reading at outbox.go. The rules that admit a message are in admission.go, and those for order across addresses in order.go.
package outbound
