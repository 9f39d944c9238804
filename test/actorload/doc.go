// Actorload measures memory and fairness under heavy use of remote actors, and fails if a figure misses its limit.
//
//	go run ./test/actorload                     all trials
//	go run ./test/actorload -run flood,watches  some of them
//	go run ./test/actorload -small              with small counts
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
//
// It exits with 1 if a limit is missed, and with 2 for wrong usage. It needs Linux, and the times need an idle machine.
//
// The measuring process is a node too. The other nodes are child processes, which run node.go.
package main
