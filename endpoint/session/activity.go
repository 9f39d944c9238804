package session

import "time"

const (
	// recentWork is how long a session counts as busy after its last message or operation. It exceeds a second, so that a health check
	// which runs once per second cannot miss any.
	recentWork = 1200 * time.Millisecond
	// interactiveFor is how long after a small message or operation more of them are expected.
	interactiveFor = time.Second
)

// activity remembers when the session last had traffic. That sets the rate of heartbeats, and how much bulk may be in flight.
type activity struct {
	lastWork  time.Duration // of any message or operation, in either direction
	lastSmall time.Duration // of a small one of ours, or of noteContended
	lastData  time.Duration // of an Ack for more than a few small frames of the peer

	// The latest small one that was not part of a flood, and its bucket if it was a message. A flood begins like a request, so once that
	// bucket floods, the earlier request counts instead.
	lastRequest, earlierRequest time.Duration
	requester                   *bucket
}

func (a *activity) noteWork(now time.Duration) { a.lastWork = now }

// noteSmall records a small message to a target in b, or a small operation if b is nil.
func (a *activity) noteSmall(now time.Duration, b *bucket) {
	a.lastSmall = now
	if b != nil && b.floods() {
		return
	}
	if b != a.requester {
		a.earlierRequest = a.latestRequest()
	}
	a.lastRequest, a.requester = now, b
}

// noteContended records that other transfers wait behind the bulk data in flight, or may at any time.
func (a *activity) noteContended(now time.Duration) { a.lastSmall = now }

// noteReceived records that an Ack covers so many of the peer's bytes.
func (a *activity) noteReceived(now time.Duration, bytes int) {
	if bytes > inlineOp {
		a.lastData = now
	}
}

// noteAwaited records a chunk, however small, whose sender waits for our Ack.
func (a *activity) noteAwaited(now time.Duration) { a.lastData = now }

// receiving reports whether the peer sends data, whose Acks wait behind ours.
func (a *activity) receiving(now time.Duration) bool {
	return a.lastData != 0 && now-a.lastData <= interactiveFor
}

func (a *activity) latestRequest() time.Duration {
	if a.requester != nil && a.requester.floods() {
		return a.earlierRequest
	}
	return a.lastRequest
}

func (a *activity) recent(now time.Duration) bool {
	return a.lastWork > 0 && now-a.lastWork < recentWork
}

// interactive reports whether small messages or operations are being sent, whose latency suffers behind bulk.
func (a *activity) interactive(now time.Duration) bool {
	return a.lastSmall != 0 && now-a.lastSmall <= interactiveFor
}

// besideFlood is like interactive, but ignores floods of small messages: a flood need not keep the queues short for its own sake.
func (a *activity) besideFlood(now time.Duration) bool {
	at := a.latestRequest()
	return at != 0 && now-at <= interactiveFor
}
