// Package council has the members of a volume agree on its roster: hashicorp/raft, whose connections are streams over the rails
// (Node.Listen and Node.Dial), so that they outlive cards and cables as everything else does. No data of the volume goes through it.
//
//	layer.go    raft's StreamLayer; transport.go restricts whom it talks to
//	storage.go  council.db: its version, a failing or full disk
//	damage.go   how a damaged one is found and replaced; pages.go checks its structure, checksums.go its contents
//	seat.go     one run of raft: abstaining after a loss of the log
//	voters.go   raft's configuration follows the membership; pace.go elections on slow disks
//	machine.go  the state that is agreed on: a replica.Roster, changed by replica.Commands
//	council.go  start, propose, end
//
// Owner: whoever called Start, who ends it with Close before the node.
//
// Invariant: a roster that Changed was told has been agreed on, and none is older than the one before.
package council
