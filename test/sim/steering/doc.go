// Package steering reports whether a session gets from its rails what they offer, on generated networks (test/internal/steergen).
//
// Six seeds in ten are two hosts with 1 to 8 clean rails of 1 to 400 Gbit/s under a mix of loads, sometimes with a cut and a repair
// (site.go). Three are up to eight hosts that share a hub's NICs or asymmetric lines, with bulk both ways. In each direction, bulk must
// reach what plain TCP gets with a connection for each load and rail (site_tcp.go), and no less than without the slowest rail. No host may
// starve. The other seeds are slow networks, whose rails have a random rate, delay, loss, queue and competing load, and change twice
// (world.go). They must do as well as their best rail alone. Every seed's total is also compared with the last release.
//
// With -networks wide, two hosts have 2 to 16 NICs, of one speed or of two, and 1, 2 or 8 large transfers open (wide.go). They are compared
// with the ideal: each transfer takes as long as its bytes need on all NICs together, plus a round trip.
// With -networks uneven, one transfer at a time has unequal, long or pausing paths, and is compared with the best one alone (uneven.go).
// With -networks crowd, 2 to 200 peers share a hub's NICs: clients, or a reader beside background transfers. They have floors (crowd.go).
// With -networks campus, 3 to 9 hosts have NICs of their own, of very different and often asymmetric speeds, at one site or two. Their
// first exchange must resend little and lose no connection, unless a queue overflows. A backup over the line between the sites must not
// hold up a background copy to a neighbor (campus.go).
//
// The nodes are real sessions with the real scheduler and failure detector, on a virtual clock. Below them is a packet-level model of
// Linux's TCP (tcp.go) and of queues (link.go). Handshakes, flow control above the session and the CPU are not modeled.
//
//	go run ./test/sim steering                                  seeds 1 to 100
//	go run ./test/sim steering -from 7 -seeds 1 -v              one seed, with the rails during the run
//	go run ./test/sim steering -cache bin/steering              keep the releases' results for the next run
//	go run ./test/sim steering -networks opposing               sites with bulk in both directions
//	go run ./test/sim steering -networks shared                 racks and asymmetric lines
//	go run ./test/sim steering -networks wide                   few open transfers on many NICs
//	go run ./test/sim steering -networks crowd -against ''      a host with many peers
//	go run ./test/sim steering -networks campus                 two sites, and hosts of very different speeds
//	go run ./test/sim steering -networks slow -load bulk        bulk on slow networks only
//	go run ./test/sim steering -release v0.13.0 -against ''    judge an earlier release
//
// It exits with 1 unless the run meets one rule against each reference (rule.go): a median ratio of at least 0.95, 98 % of the
// measurements at 0.8 or more, and none below 0.5. Bounds on latency and shares may be missed by 2 % too. No call may starve.
package steering
