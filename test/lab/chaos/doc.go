// Command chaos runs nodes in processes of their own, pauses and kills them, and looks for broken guarantees and leaks. It exits with 1
// if a check fails, and with 2 for wrong usage. It needs Linux.
//
// The two subcommands share process_linux.go and leaks_linux.go.
//
// # faults
//
// Runs several nodes over real links, cuts the links in every way, and pauses, kills and restarts the nodes. It needs root or user
// namespaces.
//
//	go run ./test/lab/chaos faults --seed 7 --time 2m
//	go run ./test/lab/chaos faults --soak 1h --json
//
// The nodes are processes that alternate between the two hosts of a lab (test/lab). Each pair of nodes on different hosts runs a
// workload, which is the self-verifying load of internal/support/load. A run consists of rounds. A round plays a script of faults, heals
// everything, lets the workloads finish, verifies every byte, and measures each idle process. The seed fixes the scripts, but not
// the timing.
//
// It checks that:
//   - between nodes that stayed alive, nothing is lost, duplicated, reordered, corrupted or written late, and no endpoint ends;
//   - when its peer is killed, a node ends every open operation and notifies the endpoint and each watcher once. No message arrives
//     twice or out of order, none that was reported as undelivered has arrived, and nothing is written after the endpoint's end;
//   - a node's memory, descriptors and goroutines do not grow from round to round. This takes at least six rounds.
//
// Start reading at faults_plan_linux.go, then faults_runner_linux.go.
//
// # load
//
// Measures memory and fairness under heavy use of remote actors, on loopback. The measuring process is a node too. The times need an
// idle machine.
//
//	go run ./test/lab/chaos load                     all trials
//	go run ./test/lab/chaos load -run flood,watches  some of them
//	go run ./test/lab/chaos load -small              with small counts
//
//	flood      16,384 messages of 64 KiB at full speed, to an actor that takes 1 ms for each. None is lost, both processes stay
//	           below 200 MiB, and another actor of that node replies within 20 ms (p99).
//	strangers  10,000 unauthenticated connections of four kinds to a TLS node that is receiving messages. The messages keep 90 % of
//	           their rate, and memory returns to its former size.
//	watches    10,000 watches of actors of a peer, which is killed. Each is notified once, within 2 s.
//	churn      A million actors are spawned, asked once and stopped. Both heaps end within 20 MiB of their size after 100,000.
//	restarts   A peer is killed and restarted 1,000 times. Each restart is noticed, and memory does not grow.
//	departures 10,000 peers send messages, puts and streams, chosen by -seed, and then shut down or are killed. Heap, goroutines,
//	           descriptors and metric series end within 10 % of where they stood after the first 1,000.
//	mesh       50 nodes in one process, which has a quarter of a core, all connect to each other at once. No session ends, and there
//	           are never 1.5 times as many goroutines as in the finished mesh.
package main
