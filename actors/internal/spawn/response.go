package spawn

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"go.uber.org/zap"

	"railyard/actors/internal/codec"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// The errors of spawning. Package actors documents them.
var (
	ErrUnknownKind    = errors.New("unknown actor kind (add it to the peer's Config.Kinds)")
	ErrNameTaken      = errors.New("actor name already in use")
	ErrTooManySpawned = errors.New("too many remotely spawned actors (raise the peer's Config.MaxSpawned)")
	ErrSpawnFailed    = errors.New("remote spawn failed (see the peer's log)")
)

// The status codes in addition to remote.ResponseStatusCode's.
const (
	statusNotAllowed = int32(remote.ResponseStatusCodeMAX) + 100 + iota
	statusTooMany
	statusFailed
	statusCanceled // answers a request for wire.SpawnCancel
)

// The status statusTooMany has several reasons. A header of the response says which.
const (
	spawnRefusalHeader = "railyard-refusal"

	spawnLimitReached = "limit"
	spawnQueueFull    = "queue"
	spawnShuttingDown = "shutdown"
)

var errShuttingDown = cause.Mark(cause.Reword(ErrSpawnFailed, "the peer is shutting down"), ErrTooManySpawned)

// explainRefusal logs why a peer's spawn is refused, and returns the response.
func (n *Node) explainRefusal(peer, reason string) *actor.MessageEnvelope {
	switch {
	case n.ShuttingDown():
		reason = spawnShuttingDown
	case reason == spawnQueueFull:
		n.Log.Warn("spawn refused: too many concurrent spawn requests", zap.String("peer", peer), zap.Int("limit", maxSpawning))
	default:
		n.Log.Warn("spawn refused: Config.MaxSpawned is reached", zap.String("peer", peer), zap.Int("MaxSpawned", n.MaxSpawned))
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
		return cause.Mark(cause.Reword(rma.ErrLimit,
			"%d concurrent spawn requests are waiting at the peer (retry, with fewer at a time)",
			maxSpawning), ErrTooManySpawned)
	case spawnShuttingDown:
		return errShuttingDown
	default:
		return cause.Mark(ErrTooManySpawned, rma.ErrLimit)
	}
}

// Result reads the activator's answer.
func Result(message any) (*actor.PID, error) {
	header, answer, _ := actor.UnwrapEnvelope(message)
	if _, dead := answer.(*actor.DeadLetterResponse); dead {
		return nil, cause.Mark(ErrSpawnFailed, actor.ErrDeadLetter)
	}
	response, ok := answer.(*remote.ActorPidResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected response %T: %w", answer, codec.ErrBadMessage)
	}
	switch response.GetStatusCode() {
	case remote.ResponseStatusCodeOK.ToInt32():
		if response.GetPid() == nil {
			return nil, fmt.Errorf("response has no PID: %w", codec.ErrBadMessage)
		}
		return response.GetPid(), nil
	case remote.ResponseStatusCodePROCESSNAMEALREADYEXIST.ToInt32():
		return response.GetPid(), ErrNameTaken
	case remote.ResponseStatusCodeERROR.ToInt32():
		return nil, ErrUnknownKind
	case statusNotAllowed:
		return nil, codec.ErrNotAllowed
	case statusTooMany:
		return nil, spawnRefusal(header)
	default:
		return nil, fmt.Errorf("status %d: %w", response.GetStatusCode(), ErrSpawnFailed)
	}
}
