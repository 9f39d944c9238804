// Package latency times the calls and futures that a node sends to other nodes, and divides each into three parts.
//
//	part     measured by
//	credit   the outbox, in the request's receipt
//	target   the target's node, which puts it into the reply (stamp.go)
//	network  what remains
//
// Only durations travel, so the clocks need not agree. Without a stamp, the network's part is estimated from the rails (path.go).
//
// Owner: a node owns one Recorder, and each request its Call. Start reading at call.go.
package latency
