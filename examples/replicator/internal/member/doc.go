// Package member runs a replica.Member: its messages and puts go over the rails of a node, its effects on a store into store.Store, its
// proposals to the council, and clients reach it as an nbd.Device.
//
//	member.go     start and end; the actor whose turns own the replica.Member
//	effects.go    what the replica.Member asks for: messages, puts, staging memory, proposals
//	mail.go       what members' shells say to each other; outbox.go sends it, proposals.go has commands of theirs agreed on
//	links.go      who can be spoken to; puts in flight
//	sources.go    the memory of writes, which serves again
//	disk.go       what is asked of the store, in order, in a goroutine of its own
//	device.go     clients' operations
//	monitor.go    the Raft leader replaces a silent primary
//	health.go     reports on the disk, and what follows from its failure; reserving space
//	state.go      the stored state, and what flags and losses make of it; survivor.go forced recovery
//	peers.go      which nodes are dialed, and which the council may talk to
//	extents.go    the store's side of resync and repair
//	commands.go   handover, membership, grow, verify; job.go drives them, calls.go reaches the primary
//	waiting.go    what the member waits for, in status and log
//
// Owner: whoever called Start, who ends it with Close, before the council, the store and the node.
//
// Invariant: a turn waits for nobody: what it asks for is done by others, who tell it. What waits in the actor's mailbox is bounded by
// those who put it there: other members by the windows of the rails, of which a letter gives its room back when it has been taken;
// clients by what the NBD server lets in; the store and puts by what the replica.Member has open; and of each notice there is one.
//
// Invariant: a client's operation that has returned touches its buffer no more, and nothing of it begins later.
package member
