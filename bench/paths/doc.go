// Package paths has benchmarks of the whole path of a send, a call, a small get and a stream write, between two nodes in one process.
//
// They report the CPU time, allocations and system calls of both nodes for each operation. On one CPU, nothing polls or spins, so those
// are steady enough to show a change of 3 %:
//
//	go test -C bench -run - -bench . -cpu 1 -count 10 ./paths >new.txt
//	benchstat old.txt new.txt
//
// The package uses only the public API, so it can be copied into an earlier release.
package paths
