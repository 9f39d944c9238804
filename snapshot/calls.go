package snapshot

import "time"

// Calls describes the calls and futures that this node has sent to other nodes, as their callers saw them.
type Calls struct {
	// Times has the latency of every call that has ended, and Parts divides its sum.
	Times Times     `json:"times"`
	Parts CallParts `json:"parts"`
	// Unanswered counts the calls that ended without an actor's answer: they timed out, were canceled or refused, found no actor, or lost
	// their session.
	Unanswered uint64 `json:"unanswered"`
	// AnsweredFutures counts the futures that an actor of another node has answered, except for the cluster's gossip. It is
	// set only in the node's total.
	AnsweredFutures uint64 `json:"answered_futures,omitempty"`
	// Open is the number of calls that are waiting.
	Open int `json:"open"`
	// Recent is Times for the last five to ten seconds. Slowest is the slowest call of that time, or a slower one that is still open.
	Recent  Times `json:"recent_times"`
	Slowest Call  `json:"slowest,omitzero"`
}

// CallParts says where calls spent their time.
type CallParts struct {
	// Credit is the wait for flow-control credit, before the request left.
	Credit time.Duration `json:"credit_ns"`
	// Network is the rest: connecting, queues of the rails, and the way there and back.
	Network time.Duration `json:"network_ns"`
	// Target is the time from the request's arrival to its reply, in the mailbox and in the handler.
	Target time.Duration `json:"target_ns"`
}

// Total returns the sum of the parts.
func (p CallParts) Total() time.Duration { return p.Credit + p.Network + p.Target }

// Call is one call or future.
type Call struct {
	// Peer and Actor are the address and id of the target.
	Peer  string    `json:"peer"`
	Actor string    `json:"actor"`
	Parts CallParts `json:"parts"`
	// Cause names the largest part: "credit", "network" or "target".
	Cause string `json:"cause"`
	// Open means that the call is still waiting.
	Open bool `json:"open,omitempty"`
	// Estimated means that the target has not reported its time: there was no reply, another node replied, or the peer runs an older
	// release. The network's part then comes from the rails' round trip, capacity and outages.
	Estimated bool `json:"estimated,omitempty"`
}

// Outcomes counts calls by how they have ended for their callers. A call with several attempts counts once.
type Outcomes struct {
	// Kind is that of the grains called by grain.Ask, or by the cluster's Request with grain.Lookup. It is empty for Ask and AskAsync to
	// a PID. After 64 kinds, further ones count as "(other)". Futures are not counted.
	Kind string `json:"kind"`
	// Answered counts the calls that got a usable reply, and Errors those whose handler answered with an error. Of a durable grain, each
	// answer counts as Answered, whatever it holds.
	Answered uint64 `json:"answered"`
	Errors   uint64 `json:"errors"`
	// NotRun counts the calls that failed without running, and Unknown the failed calls that may have run.
	NotRun  uint64 `json:"not_run"`
	Unknown uint64 `json:"unknown"`
	// Canceled counts the calls whose callers no longer wanted an answer, as in group.AskQuorum. They are no failures, and may have run.
	Canceled uint64 `json:"canceled"`
}

// FailedCalls describes the latest series of calls that did not run or have an unknown outcome. A series ends after ten seconds without
// such a call, and is then zero. A future to another node counts if it fails before its timeout. A call to a PID does not if it has not
// run because its peer was shutting down.
type FailedCalls struct {
	Count uint64 `json:"count"`
	// Since is the time of the first, and Error the text of the latest.
	Since time.Time `json:"since"`
	Error string    `json:"error"`
}
