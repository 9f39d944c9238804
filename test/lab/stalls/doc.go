// Command stalls reports how long small requests wait beside bulk data, and how long a failover stalls them. It needs root or user
// namespaces.
//
//	go run ./test/lab/stalls                 every check, in about four minutes
//	go run ./test/lab/stalls -run incast     those whose names match
//
// The checks are:
//
//   - incast-requests: four senders share two switch ports with short queues. A request takes at most 50 ms longer than on a TCP
//     connection of its own.
//   - incast-failover: one of the ports dies. The stall stays below 500 ms, or within 1.5 times that of a lone sender.
//   - connections: with eight connections on each NIC, the stall is at most 1.5 times as long as with one.
//   - pause: the rail in use is cut just before a request, 0.1, 1 and 10 s after the previous one. The stall is no longer than with
//     constant heartbeats, which is what a peer without the feature quiet-beats gets.
//   - long: two rails with a round trip of 40 ms carry 1.9 times as much as one, with requests beside the bulk.
//
// It exits with 1 if a check fails. Times are only meaningful on an otherwise idle machine.
package main
