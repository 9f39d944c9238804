// Command mutants shows that the simulators notice bugs. It lists deliberate ones, each of which breaks a rule of the protocol, and
// prints for each the seed and the checker that caught it. Package internal/support/mutation builds and runs them.
//
// Usage: go run ./test/mutants. Exit codes: 0 all were caught, 1 one survived, 2 they could not be tried.
//
// Invariant: a mutant's old text occurs exactly once in its file, so a mutant has to move with the code.
//
// Owner: runs share no state. Start reading at mutant.go; list_*.go hold the mutants by subject.
package main
