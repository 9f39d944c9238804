// Package quorum is a model of the voters and the leases of package actors/membership, with up to five members and a Quorum of 2.
//
//	design.go    the settings with their bounds, and the mutations
//	state.go     what the members know
//	rule.go      the rule: merging a signal, quorums, founding, and a proposer's steps
//	moves.go     what the network, the processes and the proposers may do
//	views.go     listing, removing and granting, in the settings with views
//	promises.go  what is checked
//	symmetry.go  states that differ only in their addresses count once
//
// Checked in every state:
//
//  1. Each version has one list.
//  2. However the members are split, grants from within the sides give a lease to only one side.
//  3. With views, each of two members whose leases overlap reaches the other: it lists it, or lists one that does, and so on. If a granter
//     has exited, one still reaches the other.
//  4. Without views, each side that has Quorum members, and carries the newest list and proposal that it knows, gets a lease if it is left
//     alone. One proposer then makes it the voters, within two ballots.
//
// Two limits are left out of the promises, and a mutation prints a trace of each:
//
//   - founding-has-no-limit: a side with most of the seed addresses founds a cluster while a member with a later list, of which it knows
//     nothing, runs elsewhere.
//   - views-have-no-limit: all voters exit while a newcomer has a lease, and others found a cluster before that lease has ended.
//
// Bounds: a setting limits the versions, ballots, exits, restarts, delayed signals and removals, and an address restarts at most once.
// Lost signals and moves of partitions have no bound. Without founding, a crash is a member that takes no more steps.
//
// Abstractions:
//
//   - A partition is no part of the state. Any signal may arrive or not, so the walk contains every sequence of partitions.
//   - Promises, votes and grants are counted in one step, from the members whose present signal the counter has merged. A signal shows all
//     that its sender has merged. So whatever a member did after its answer is either known to the counter, or can be put after the count.
//   - There is no clock. With views, the walk watches two leases, and nobody removes a member that has granted, got or voted for something
//     since the first began. A remover needs a quorum without the suspect, but no confirmation, since that may be older than the leases.
//   - Without views, any member may propose, even without a lease, and any list that keeps its own seat.
//   - With views, each lease of a member without a seat has grants from all voters. In the package, only its beginning needs that.
//   - A list's order is only its first seat. If that is dropped, any other voter may follow.
//   - Every address is a seed. An exit is known to all at once, and counts as a goodbye, which makes founding easiest.
//
// Not covered: the merging of clusters that were founded apart, members of v0.13.0, clients, a firewall that refuses connections to a
// running voter, founding that skips the silent seeds, clocks that stand still, and whether founding ever succeeds.
//
// Usage: go run ./test/model quorum [mutation …]. Without one: the rules as they are, then each mutation.
//
// Invariant: a state is a plain comparable value; nothing outside it decides what follows, but the setting and the mutation.
//
// Start reading at rule.go, then promises.go.
package quorum
