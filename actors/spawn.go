package actors

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"

	"railyard/rma"
)

// Errors of remote spawning. Test for them with errors.Is.
var (
	// ErrUnknownKind means that the kind is not in the peer's [Config.Kinds].
	ErrUnknownKind = errors.New("actors: unknown actor kind (add it to the peer's Config.Kinds)")
	// ErrNameTaken means that the peer already has an actor of that name. Its PID is returned with the error.
	ErrNameTaken = errors.New("actors: actor name already in use")
	// ErrNotAllowed means that the peer's [Config.Allow] or [Config.Authorize] rejected a message or spawn.
	ErrNotAllowed = errors.New("actors: access denied by the receiver's Config.Allow or Config.Authorize")
	// ErrTooManySpawned means that the peer has reached its [Config.MaxSpawned]. Other temporary refusals match it too, and say in their
	// text what they are: 4,096 requests are waiting at the peer, or it is shutting down.
	ErrTooManySpawned = errors.New("actors: too many remotely spawned actors (raise the peer's Config.MaxSpawned)")
	// ErrSpawnFailed means that spawning failed at the peer.
	ErrSpawnFailed = errors.New("actors: remote spawn failed (see the peer's log)")
)

// activatorName is how peers address whoever spawns; that of protoactor's own remote has it too.
const activatorName = "activator"

// Answers beyond remote.ResponseStatusCode's.
const (
	statusNotAllowed = int32(remote.ResponseStatusCodeMAX) + 100 + iota
	statusTooMany
	statusFailed
	statusCanceled // answers a request for cancelKind
)

// Spawn starts an actor with a generated name on the node at address. The kind must be in that node's [Config.Kinds].
//
// Errors wrap [ErrUnknownKind], [ErrNotAllowed], [ErrTooManySpawned], [ErrSpawnFailed], the context's error, or the reason why
// the session failed. With rma.ErrOutcomeUnknown the actor may have been started: the node then has the peer stop it, as soon as it can
// reach the peer, so a failed call leaves no actor behind.
func (n *Node) Spawn(ctx context.Context, address, kind string) (*actor.PID, error) {
	return n.SpawnNamed(ctx, address, "", kind)
}

// SpawnNamed is like [Node.Spawn] with a name of up to 512 bytes. A name always yields the same PID, even after the peer restarts.
// If it is in use, SpawnNamed returns the existing PID and [ErrNameTaken]. An actor that was handed out that way is not stopped when
// the call that started it fails.
func (n *Node) SpawnNamed(ctx context.Context, address, name, kind string) (*actor.PID, error) {
	pid, err := n.spawnAt(ctx, address, &remote.ActorPidRequest{Name: name, Kind: kind})
	if err != nil {
		return pid, fmt.Errorf("spawning %.64q of kind %q at %s: %w", name, kind, address, err)
	}
	return pid, nil
}

func (n *Node) spawnAt(ctx context.Context, address string, request *remote.ActorPidRequest) (*actor.PID, error) {
	if request.Kind == cancelKind || strings.HasPrefix(request.Kind, linkedPrefix) {
		return nil, ErrUnknownKind
	}
	if len(request.Name) > maxSpawnedName {
		err := fmt.Errorf("the name has %d bytes; the limit is %d: %w", len(request.Name), maxSpawnedName, rma.ErrTooLarge)
		return nil, alsoMatches{err, ErrSpawnFailed}
	}
	if n.isLocal(address) {
		return n.spawns.run(ctx, n.activator, request)
	}
	e, err := n.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	return n.spawns.run(ctx, actor.NewPID(e.Address(), activatorName), request)
}

// spawnedPID reads the activator's answer.
func spawnedPID(message any) (*actor.PID, error) {
	header, answer, _ := actor.UnwrapEnvelope(message)
	if _, dead := answer.(*actor.DeadLetterResponse); dead {
		return nil, fmt.Errorf("%w: %w", ErrSpawnFailed, actor.ErrDeadLetter)
	}
	response, ok := answer.(*remote.ActorPidResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected response %T: %w", answer, ErrBadMessage)
	}
	switch response.GetStatusCode() {
	case remote.ResponseStatusCodeOK.ToInt32():
		if response.GetPid() == nil {
			return nil, fmt.Errorf("response has no PID: %w", ErrBadMessage)
		}
		return response.GetPid(), nil
	case remote.ResponseStatusCodePROCESSNAMEALREADYEXIST.ToInt32():
		return response.GetPid(), ErrNameTaken
	case remote.ResponseStatusCodeERROR.ToInt32():
		return nil, ErrUnknownKind
	case statusNotAllowed:
		return nil, ErrNotAllowed
	case statusTooMany:
		return nil, spawnRefusal(header)
	default:
		return nil, fmt.Errorf("status %d: %w", response.GetStatusCode(), ErrSpawnFailed)
	}
}
