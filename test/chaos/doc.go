// Command chaos runs several nodes over real links, cuts the links in every way, pauses, kills and restarts the nodes, and checks
// that the guarantees hold.
//
//	go run ./test/chaos --seed 7 --time 2m
//	go run ./test/chaos --soak 1h --json
//
// The nodes are processes that alternate between the two hosts of a lab (test/lab). Each pair of nodes on different hosts runs a
// workload, which is the self-verifying load of internal/load. A run consists of rounds. A round plays a script of faults, heals
// everything, lets the workloads finish, verifies every byte, and measures each idle process. The seed fixes the scripts, but not
// the timing.
//
// It checks that:
//   - between nodes that stayed alive, nothing is lost, duplicated, reordered, corrupted or written late, and no endpoint ends;
//   - when its peer is killed, a node ends every open operation and notifies the endpoint and each watcher once. No message arrives
//     twice or out of order, none that was reported as undelivered has arrived, and nothing is written after the endpoint's end;
//   - a node's memory, descriptors and goroutines do not grow from round to round. This takes at least six rounds.
//
// It exits with 1 if a check fails, and with 2 for wrong usage. It needs root or user namespaces.
//
// Start reading at plan.go, then runner_linux.go. node_linux.go and workload_linux.go run in the nodes' processes.
package main
