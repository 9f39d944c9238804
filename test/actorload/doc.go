// Actorload measures what a remote owes its users when they ask for a lot, and fails where it does not hold:
//
//	go run ./test/actorload                     all of it, in the numbers of the table below
//	go run ./test/actorload -run flood,watches  some of it
//	go run ./test/actorload -small              small numbers, to see that it works
//
//	flood      16 384 messages of 64 KiB, sent as fast as they go, to an actor that takes 1 ms each: nothing lost, both
//	           processes below 200 MiB, another actor of that node answers within 20 ms (p99) meanwhile
//	strangers  10 000 strangers call a node with TLS, in four ways, while messages stream in: the stream keeps 90 % of its rate, and
//	           memory comes back down
//	watches    10 000 watches of actors of one peer, which is killed: each told once, all within 2 s
//	churn      a million actors are spawned, asked once and stopped: both heaps end within 20 MiB of their size after 100 000
//	restarts   a peer is killed and started again 1000 times: each time is noticed, and memory stays flat
//
// It prints a table. Exit codes: 0 all bars held, 1 one did not, 2 wrong usage. Memory is what /proc says, so it runs on Linux. The times
// are those of a quiet machine.
//
// Nodes are processes: this program again (node.go). The one that measures is a node too, and what it wants of the others it asks
// their actors for.
//
// Owner: main starts the processes and ends each of them. Start reading at main.go, then node.go.
package main
