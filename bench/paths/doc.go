// Package paths has benchmarks of the whole path of a send, a call, a small get and a stream write, between two nodes in one process.
//
// They report the CPU time, allocations and system calls of both nodes for each operation. On one CPU nothing spins, so that is the cost
// of the path itself. A virtual machine's speed drifts, so let two builds take turns:
//
//	go test -C bench -c -o "$PWD/new" ./paths
//	for i in $(seq 10); do
//		for build in old new; do ./$build -test.run - -test.bench . -test.cpu 1 >>$build.txt; done
//	done
//	benchstat old.txt new.txt
//
// Allocations and system calls repeat to within a percent or two. On a shared host, CPU time needs many more turns for that.
//
// The package uses only the public API, so it can be copied into an earlier release.
package paths
