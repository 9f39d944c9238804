// Command topology generates networks from seeds, runs two nodes on each under a verified load, and cuts, renumbers and restarts at
// random. It needs root or user namespaces.
//
//	go run ./test/lab/topology -seeds 200 -parallel 8
//	RAILYARD_LOG=1 go run ./test/lab/topology -from 17 -seeds 1 -v
//
// Invariants that it checks:
//   - whenever a plain TCP connection succeeds between some pair of the hosts' addresses, the nodes carry traffic within 3 s;
//   - an endpoint ends only when its peer was restarted;
//   - the independent paths that both nodes report agree with the NICs' byte counters;
//   - on a network that allows it, every NIC has its own path, at the start and after repair.
//
// A seed fixes the network and the random choices, but not the timing.
//
// Owner: a run owns its namespaces and processes. Start reading at run_linux.go.
package main
