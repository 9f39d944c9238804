// Command measure runs nodes in network namespaces, and compares what they achieve with a limit. It needs root or user namespaces.
//
//	go run ./test/lab/measure stalls                every check of a suite, in two to four minutes
//	go run ./test/lab/measure stalls -run incast    those whose names match
//	go run ./test/lab/measure steering -help        a suite's flags
//
// It exits with 1 if a check fails, and with 2 for wrong usage. Times are only meaningful on an otherwise idle machine, so the tests of
// this package ignore them, and so does -untimed. The command .ci/run --report rates compares those of saturate, duplex and calls with
// the last release.
//
// To add a check, call report.run in a suite. To add a suite, list it in main_linux.go. A check starts its nodes in a site, and ends at
// the first error by calling must or try.
//
// # alarms
//
// Runs bulk and calls where Acks are often late although no rail fails: on congested, lossy and paused rails, on rails whose rates
// change, beside a paused peer and beside computing actors. With -against COMMIT, this build must reach 0.9 of that one's bytes and calls,
// and lose no more connections beyond noise. On healthy rails, under 1 % of the bytes may be sent twice.
//
// # broadcast
//
// Compares a group's broadcast with one get of the same data, between hosts that each have two NICs of 50 Mbit/s. With a slow or killed
// member, the time counts until the other members have the data. The check "small" compares a broadcast of 4 KiB with an AskAll of as
// many bytes.
//
// # calls
//
// Reports the slowest request when the rail in use falls silent, as the median of 20 cuts, each between two new nodes. A lone call, put,
// get, large message or block of a stream must stay within 25 ms, also with a one-way cut, TLS or eight connections. The other checks give
// that figure for 64 callers, beside bulk and at a round trip of 40 ms, and the p99 while both rails lose 2 % of their packets. With
// -against COMMIT another release takes turns with this one, and the slowest put of the bulk must be within 10 % of that one's.
//
// # duplex
//
// Compares each direction of a fan-out with an upload, of an incast with a download, and of asymmetric lines with plain TCP, on shaped
// links. Each must get 0.85 of TCP's rate, and meet the limits of saturate, whose flags it has.
//
// # failover
//
// Cuts real links under a transfer, and under one of MPTCP beside it. The whole suite takes about an hour. Its checks are cuts, stripes
// (what several rails carry), peer (peers that stop and die) and busy (black holes while other work occupies the CPUs).
//
//	go run ./test/lab/measure failover -cut blackhole -runs 1 -no-mptcp
//	go run ./test/lab/measure failover -run busy -time 2m
//
// The figures are those of lab.Gap: the stall, and the times until the full rate and until the rail is back in use. Each is the median of
// -runs runs. Its limit is its bar (failover_bars_linux.go), raised by as much as MPTCP is slower here than where the bars were set. Two of
// three attempts must meet the limits. No run may have a failed put, a lost or repeated notification, a wrong byte, an abandoned session,
// or a healthy rail that loses its connection.
//
// # operator
//
// Measures roles, drains and several connections per NIC pair. The checks are drain, standby, unnamed and flows, each once for either
// host. The last needs ss and tc.
//
// # resends
//
// Runs a first broadcast and an all-to-all among eight hosts that each have two NICs of 25 Mbit/s, whose speed the kernel does not know.
// Under 2 % of the bytes may be sent twice, and no connection may be lost.
//
// # saturate
//
// Checks what virtual time cannot show, because there a node needs no CPU. It saturates the CPU with each ordinary load, one way and both,
// over two and four loopback rails. One load is actors that compute. Healthy rails must lose no connection, and each direction must move
// data. What recalls send twice must stay under 1 % of the bytes, or 5 % beside computing actors.
//
//	go run ./test/lab/measure saturate -run small -time 5s
//	go run ./test/lab/measure saturate -release v0.13.0    judge an earlier release
//	go run ./test/lab/measure saturate -peer v0.13.0       only the first node runs this one
//
// # stalls
//
// Reports how long small requests wait beside bulk data, and how long a failover stalls them. The checks are:
//
//   - incast-requests: four senders share two switch ports with short queues. A request takes at most 50 ms longer than on a TCP
//     connection of its own.
//   - incast-failover: one of the ports dies. The stall stays below 500 ms, or within 1.5 times that of a lone sender.
//   - connections: with eight connections on each NIC, the stall is at most 1.5 times as long as with one.
//   - pause: the rail in use is cut just before a request, 0.1, 1 and 10 s after the previous one. The stall is no longer than with
//     constant heartbeats, which is what a peer without the feature quiet-beats gets.
//   - long: two rails with a round trip of 40 ms carry 1.9 times as much as one, with requests beside the bulk.
//
// # steering
//
// Reports whether a second, defective rail ever makes traffic worse than the healthy rail alone, and whether a second equal rail makes
// it faster. A check is a cell named load/defect/rail/when. It runs two nodes in a site of its own, and is measured from 3 s after the
// defect appears. Rails are shaped to a low rate, so that cells can run side by side.
//
//	go run ./test/lab/measure steering -run 'stream/loss' -v
//	go run ./test/lab/measure steering -run flood -mbit 1000 -parallel 1
package main
