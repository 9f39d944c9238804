// Package mutation checks that a simulator notices deliberate bugs. It builds the simulator with each [Mutant], through an overlay of
// the go command that leaves the tree untouched, and runs seed after seed until a checker fails.
//
// A simulator is a command with the flags --from and --seeds. It exits with 0 if all seeds pass. If a checker fails, it prints
// "seed N: text" or "seed N at TIME: text", optionally a line "seen by: CHECKER", and exits with 1. It may report a panic in the same
// way, with exit code 3.
//
// Invariant: a mutant counts as caught only by a checker, on a seed that passes without the mutant. A panic or a timeout does not count.
//
// Owner: runs share no state. Start reading at mutant.go, then run.go.
package mutation
