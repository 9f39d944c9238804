// Package inbound divides a node's memory budget among the windows that it grants to its peers, for messages and for streams.
//
// It is a state machine without goroutine, lock or clock. Its owner reports what peers hold and demand, calls [Budget.Plan], and sends the
// resulting notices. Package actors/internal/flow does that in a node, and test/sim/traffic from a seed. The sender's side is in
// internal/outbound/window.go.
//
// # The budget
//
//	├────────── held ──────────┼──────────── spare ─────────────┤
//	 in mailboxes, also from    ├── promised ──┼───── free ─────┤
//	 ended sessions; streams'    credit that peers have
//	 windows                     and have not used
//
// Every threshold is a fraction of what is spare. A lone peer therefore gets a large window, and whoever holds memory leaves some for
// the others, however many there are.
//
//   - A window starts small. It grows to a fair share when its sender says that it is too small, and by the size of a message that
//     would not fit otherwise (a claim). Claims are served oldest first.
//   - When too much is promised, windows with unused credit shrink. That credit counts until the sender has confirmed the new size.
//   - An actor that holds too much is paused at all peers, including those that connect later.
//
// # Invariants
//
//   - No window grows beyond what is free, so what peers can send never exceeds the limit.
//   - A peer has at most one unconfirmed Resize.
//   - A peer hears of every paused actor before it gets credit, if one was paused when its session began.
//
// Peers without feature.Budget have fixed windows. What they hold counts for at most half of the limit, so they cannot starve the others.
package inbound
