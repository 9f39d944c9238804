// Package paths has benchmarks of the whole path of a send, a call, a put, a get, a broadcast and a stream write, between nodes in
// one process.
//
// They report the CPU time, allocations and system calls of all nodes for each operation. On one CPU nothing spins, so that is the cost
// of the path itself. A virtual machine's speed drifts too much to compare two runs, so the program compare lets two builds take short
// turns:
//
//	go test -C bench -c -o "$PWD/new" ./paths
//	go run -C bench ./paths/compare "$PWD/old" "$PWD/new" Flood/batching Put/4K-x8
//
// The package uses only the public API, so it can be copied into an earlier release.
package paths
