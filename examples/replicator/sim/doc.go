// Command sim plays the replication protocol from seeds: members with stores that lose what is not on the disk, staging memory
// in which puts land late, connections that break, a consensus that elects whom it likes, and clients, in one goroutine on a
// virtual clock.
//
//	options.go    what a seed chooses
//	world.go      clock, event queue, randomness, story
//	node.go       one incarnation of a member, and how its effects are carried out
//	store.go      its log and image, and what a crash leaves of them
//	net.go        messages, puts, staging memory
//	consensus.go  the roster: commands that come late, twice or not at all
//	clients.go    reads, writes, trims and flushes; what nobody answered is unknown
//	guests.go     clients that compete for the right to write, reconnect and are evicted; rights.go checks who may write
//	succession.go a second client arrives beside the holder, as in a live migration, or leaves while it waits
//	admission.go  a replaced guest comes back, and an operator admits its node
//	faults.go     crashes, stalls, cuts, elections, members that hear nothing; ending.go then all heals, and
//	              everything is compared
//	disks.go      wipes, salvage, backups, lost files, nodes gone for good, wrong flags, bit rot; extents.go damage and holes
//	format1.go    a volume whose disks are in format 1 when the faults begin
//	diskfaults.go disks that hang, are slow, full or return errors, and what the volume must do meanwhile
//	upkeep.go     writes and trims beside a verification
//	admin.go      handovers, changes of membership, growth
//	progress.go   service by a bare majority; forced recovery; scenarios.go long sequences of faults
//	promises.go   what is looked at as it happens
//	linear.go     whether a block's reads and writes have an order
//	mutants.go    deliberate bugs, each of which a checker must see
//
// What is checked: reads and writes of each block are linearizable, those at the end included, so nothing acknowledged is
// lost; the same (epoch, sequence) is the same record at every member; no byte lands in staging memory that belongs to
// another write by then; replicas are identical at the end, in bounded time, and a damaged extent is found and repaired.
// A bare majority serves, unless it is stranded (see world.stranded). A read fails only if no member has a good copy.
// The volume serves while a majority's disks work, leaves a slow primary, and keeps its primary if all disks stall together.
// A write waits for a few operations of a verification at most, and that ends on a busy volume.
// No write of a former holder follows its successor's first, and none follows an eviction. A holder that is alive and within reach is not
// replaced, a dead one has nobody refused, and a lone client can write again. A newcomer outwaits an idle holder that leaves, is refused
// soon beside one that writes, and has its answer before a guest's disk times out. One that has left writes nothing, and costs
// the holder nothing. A node whose guest was replaced takes no writes until it is admitted, and a mere restart needs no operator.
//
// What would do harm only once in many worlds is checked where it begins: a write is answered when it is where its level
// says; a quorum of every in-sync set knows of all that was acknowledged; who promised an epoch takes no part in an older one,
// and promises none while it owes somebody a lease; a copy of an extent has no record in it that it does not name.
//
// Invariant: the same seed gives the same world.
//
// Owner: a world owns everything in it. Usage: go run -C examples/replicator ./sim --seeds 5000 [--mutants]. Exit codes: 0
// all held, 1 something did not, 2 wrong usage. Start reading at world.go, then node.go.
package main
