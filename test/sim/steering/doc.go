// Command steering reports whether several imperfect rails are ever worse than the best of them alone, and whether bulk gets the sum of
// what plain TCP gets on each.
//
// A seed gives every rail a random rate, delay, loss, queue and competing load, and chooses a load and up to four senders
// (test/internal/steergen). It then changes a rail twice, and each phase is judged from its fifth second on (oracle.go). The nodes are
// real sessions with the real scheduler and failure detector, on a virtual clock. Below them is a packet-level model of Linux's TCP
// (tcp.go) and of drop-tail queues (link.go). Handshakes and the CPU are not modeled.
//
//	go run ./test/sim/steering                       seeds 1 to 100
//	go run ./test/sim/steering -from 7 -seeds 1 -v   one seed, with the first sender's rails each second
//	go run ./test/sim/steering -load bulk            bulk on every seed's network
//	go run ./test/sim/steering -release 9d27733      the same seeds with an earlier release
//
// It exits with 1 if a seed misses a floor. "go run ./test/lab/steering -seeds" runs the first phase of each on the kernel's TCP.
package main
