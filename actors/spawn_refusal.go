package actors

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/rma"
)

// The status statusTooMany has several reasons. A header of the response says which, so that callers of earlier releases, which ignore it,
// still get ErrTooManySpawned.
const (
	spawnRefusalHeader = "railyard-refusal"

	spawnLimitReached = "limit"
	spawnQueueFull    = "queue"
	spawnShuttingDown = "shutdown"
)

// explainSpawnRefusal logs why a peer's spawn is refused, and returns the response.
func (n *Node) explainSpawnRefusal(peer, reason string) *actor.MessageEnvelope {
	switch {
	case n.ending.begun.Load():
		reason = spawnShuttingDown
	case reason == spawnQueueFull:
		n.log.Warn("spawn refused: too many concurrent spawn requests", zap.String("peer", peer), zap.Int("limit", maxSpawning))
	default:
		n.log.Warn("spawn refused: Config.MaxSpawned is reached", zap.String("peer", peer), zap.Int("MaxSpawned", n.cfg.MaxSpawned))
	}
	return &actor.MessageEnvelope{Header: map[string]string{spawnRefusalHeader: reason}, Message: noActor(statusTooMany)}
}

// spawnRefusal returns the error for a response with statusTooMany. header may be nil.
func spawnRefusal(header actor.ReadonlyMessageHeader) error {
	reason := ""
	if header != nil {
		reason = header.Get(spawnRefusalHeader)
	}
	switch reason {
	case spawnQueueFull:
		return alsoMatches{fmt.Errorf("%d concurrent spawn requests are waiting at the peer (retry, with fewer at a time): %w",
			maxSpawning, rma.ErrLimit), ErrTooManySpawned}
	case spawnShuttingDown:
		return alsoMatches{fmt.Errorf("the peer is shutting down: %w", ErrSpawnFailed), ErrTooManySpawned}
	default:
		return alsoMatches{ErrTooManySpawned, rma.ErrLimit}
	}
}

// alsoMatches is an error that wraps a second one without showing its text, whose advice would not apply.
type alsoMatches struct {
	error
	other error
}

func (e alsoMatches) Unwrap() []error { return []error{e.error, e.other} }
