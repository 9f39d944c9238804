// Command constants shows that the scheduler needs each of its constants. For every row of table.go it builds endpoint/session/sched with
// a value that turns the constant's rule off, and expects the row's test to fail. The tree stays untouched.
//
//	go run ./test/mutants/constants                       all rows, in a few minutes
//	go run ./test/mutants/constants -only patience        one row
//	go run ./test/mutants/constants -only endpoint/session/sched  the rows with a unit test
//
// It exits with 1 if a test passes without its constant. "go test" only checks that the table and the source list the same constants, and
// that the tests exist.
package main
