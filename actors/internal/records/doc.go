// Package records keeps what a node records for its operator: [Backlogs], [Incidents] and the latency of [Calls].
//
// Each call or future that a node sends to another node is timed, and divided into three parts.
//
//	part     measured by
//	credit   the outbox, in the request's receipt
//	target   the target's node, which puts it into the reply (call_stamp.go)
//	network  what remains
//
// Only durations travel, so the clocks need not agree. Without a stamp, the network's part is estimated from the rails (call_path.go).
//
// Owner: a node owns one of each, and each request its Call.
package records
