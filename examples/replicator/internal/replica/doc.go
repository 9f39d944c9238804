// Package replica is the replication protocol of the replicator, pure: a Member takes what happens (a client's write, a
// message, a put that completed, a roster, time) and gives out what has to be done about it (Effect). It has no goroutine,
// clock, file or socket; the simulator beside it replays it from a seed.
//
//	roster.go    who is a member, who is primary in which epoch, who is in sync; how a command changes it
//	history.go   positions in the log, and how far two logs agree
//	member.go    the Member: its settings, its durable state, its inputs
//	backup.go    the part of every member: promises, leases, streams that come in
//	takeover.go  the part of a primary that is not one yet; intact.go how a copy takes over in mid-resync
//	primary.go   clients' reads, writes and flushes; when they are answered
//	peer.go      a primary's stream to one member; jobs.go its copies of extents and their checks; worklist.go which extents
//	damage.go    damaged blocks; repair.go how a primary fetches them; verify.go comparing all copies
//	deferred.go  comparisons that wait at a member, where records may overtake them
//	identity.go  which volume a copy belongs to, and whether it can be trusted; lineage.go whether it has diverged
//	contacts.go  the exchange of Hellos; admission.go which peers are compatible
//	handover.go  planned changes of primary; membership.go changes of members; grow.go of the size
//	health.go    what a member does when its disk hangs, fails or is slow
//	writer.go    which client connection may write; guests.go which nodes take no writes after an eviction
//	status.go    what a member reports; waiting.go what it waits for
//	insync.go    leases, and who is dropped from and taken into the in-sync set
//	ring.go      the staging ring, as its writer sees it
//	messages.go  what members say to each other; effects.go what they ask their shell for
//
// # What it rests on
//
// A quorum is a majority of all members. What is acknowledged is at a quorum of members that are counted: in sync, whole,
// and not being dropped. A new primary has asked so many in-sync members that at least one of each such quorum has answered,
// and gives way to whoever is ahead of it, so it has everything that was acknowledged. Each epoch begins with a record of its
// own, so that logs compare by (epoch, sequence) of their last records.
//
// # Upkeep
//
// Verification, repair and resync share one rule: no more than MaxUpkeep of their operations are ahead of a client's write at a member
// that the write needs. A stream reads one extent at a time, and that holds back only writes to this extent. Upkeep in turn gets an
// operation after every few records, so it ends on a busy volume too.
//
// # Invariants
//
//   - A member that promised an epoch takes nothing of an older one, and its staging memory is revoked first.
//   - The same (epoch, sequence) is the same record everywhere, with the same records before it, at every whole member.
//   - Records and copies of extents travel to a member in one numbered stream, and are applied in its order: never old over new.
//   - A piece of staging memory is used again only when its put has completed and its item has been taken; any other end of a
//     put ends the stream, and the next one has memory of its own.
//   - A member that is being dropped counts for nothing from that moment on; the roster without it is asked for only when
//     everything that was acknowledged is at a quorum of the rest.
//   - A read is answered under a lease only, and not before every write that it may have seen is acknowledged.
//   - A copy that may have lost anything counts for nothing until a primary of the current epoch has begun to resync it in full.
//   - At levels B and C, a resync never takes an acknowledged write from a copy, nor its ability to take over.
//   - Only copies of one volume, on one branch of its history and with the same settings, talk to each other.
//
// A store that cannot write reports no tickets until it can again, and its member steps aside meanwhile. A disk that has lost data is
// resynced; State.Start says how a member begins after a loss.
//
// Owner: whoever made the Member calls it from one place at a time, and carries out its effects in their order.
//
// Start reading at roster.go, then member.go.
package replica
