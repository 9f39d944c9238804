package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/escape"
	"railyard/snapshot"
)

// ErrNoTopics is topic.ErrNoTopics.
var ErrNoTopics = errors.New(`the node is in no cluster with grain.Lookup, or the cluster has its own kind "prototopic"`)

// Topics is what package grain offers to packages topic and actors.
type Topics interface {
	// Publish takes the name of a type from Declare, or "". That is for the messages which the node cannot.
	Publish(ctx context.Context, topic, declared string, messages []any) error
	// SetPID and SetGrain begin or end a subscription.
	SetPID(ctx context.Context, topic string, pid *actor.PID, on bool) error
	SetGrain(ctx context.Context, topic, identity, kind string, on bool) error
	// CheckKind returns an error if the cluster has members, and none has a kind that is not empty.
	CheckKind(kind string) error
	// Follow yields messages and gaps. A message for which check returns an error becomes a gap.
	Follow(ctx context.Context, topic string, check func(message any) error) (iter.Seq[any], error)
	// Screen removes the subscribers from a peer's message that Config.Allow or Config.Authorize keeps from that peer.
	Screen(peer string, message any)
	// Finish lets the subscribers catch up until ctx ends, ends their subscriptions, and counts what is left as lost.
	Finish(ctx context.Context)
	Report() snapshot.Topics
}

// TopicHooks is a node as its topics see it.
type TopicHooks struct {
	MaxMemory    int64
	MaxMessage   int
	ShutdownWait time.Duration
	// Guarded is set if Authorize can fail. That applies Config.Allow and Config.Authorize to a message from a peer to an actor.
	Guarded   bool
	Authorize func(peer, target, message string) error
	// LocalID returns the id in the process registry for one that peers know.
	LocalID func(id string) string
	// Hold counts bytes in Config.MaxMemory, or with a negative argument releases them.
	Hold func(bytes int64)
	// Lost counts and logs publications that a subscriber does not get.
	Lost func(topic string, count uint64, cause snapshot.LossCause, err error)

	topics atomic.Pointer[Topics]
}

// Set stores the node's topics, or nil.
func (h *TopicHooks) Set(t Topics) { h.topics.Store(&t) }

// Get returns nil unless the node has a cluster with grain.Lookup.
func (h *TopicHooks) Get() Topics {
	if t := h.topics.Load(); t != nil {
		return *t
	}
	return nil
}

// Gap is topic.Gap.
type Gap struct {
	// Topic is the topic's name, with its key.
	Topic string
	// Missed is how many publications are missing. It is -1 if that is unknown, and may then be none.
	Missed int64
	Cause  error
}

// Error implements error.
func (g *Gap) Error() string {
	return fmt.Sprintf("a subscriber of %q has missed publications: %v", escape.Cut(g.Topic), g.Cause)
}

// Unwrap returns the cause.
func (g *Gap) Unwrap() error { return g.Cause }

// declaredTypes has the reflect.Type of each topic in this process that may carry JSON, by name. Declarations precede any node.
var declaredTypes sync.Map

// Declare records a topic's type, unless the name has one. It returns the type that the name has now.
func Declare(name string, t reflect.Type) reflect.Type {
	known, _ := declaredTypes.LoadOrStore(name, t)
	return known.(reflect.Type)
}

// Declared returns a topic's type, or nil.
func Declared(name string) reflect.Type {
	known, _ := declaredTypes.Load(name)
	t, _ := known.(reflect.Type)
	return t
}

// Silent reports whether the member at an address is known not to answer this node.
func (c *Census) Silent(address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		if m.address == address && !m.silent.IsZero() {
			return true
		}
	}
	return false
}
