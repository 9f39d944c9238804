// Package topic is for applications: it publishes messages to subscribers anywhere in a cluster with grain.Lookup.
//
//	var feed = topic.New[Event]("feed")
//
//	err := feed.Publish(ctx, node, "acme", Event{Text: "hello"})
//
// All subscribers of a key get its publications in one order, which keeps each publisher's. Once a subscription has been confirmed, its
// subscriber gets every later successful publication once, or a [*Gap] in its place. Moves and clean stops cause no gap.
//
// A slow subscriber makes the publishers of its key wait, and delays no other key. If it holds them up for 5 s without finishing a
// message, they go on, and it gets a gap. The subscribers on one node share each message, and must not change it.
package topic

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/internal/codec"
	"railyard/actors/internal/nodeapi"
)

// ErrNoTopics means that the node is in no cluster with grain.Lookup, or that the cluster has its own kind cluster.TopicActorKind.
var ErrNoTopics = nodeapi.ErrNoTopics

var errName = errors.New("a topic needs a name without a slash, from topic.New")

// Gap is the message that a subscriber gets where it has missed publications. It should then read its state anew. Topic is the name
// with the key, and Cause the reason. Missed is how many are missing, or -1 if that is unknown, and may then be none.
type Gap = nodeapi.Gap

// Subscriber is an actor or a grain.
type Subscriber interface {
	*actor.PID | *cluster.ClusterIdentity
}

// Topic is a family of topics, one for each key. It is safe for concurrent use.
type Topic[E any] struct {
	name string
	// notJSON is why E cannot go as JSON. It matters only on a node that has no other way to send it.
	notJSON error
}

// New declares the family with that name, which must not be empty or have a slash. For protoactor's calls, a key's topic is "name/key",
// or "name" for the empty key.
//
// A type that the node can send travels as in any message. Any other goes as JSON, under the rules of actors.Config.JSONTypes but without
// an entry there. Each process with a subscriber needs the declaration then, so make it a package's variable, and give a name one type.
func New[E any](name string) Topic[E] {
	t, want := Topic[E]{name: name}, reflect.TypeFor[E]()
	if want.Kind() == reflect.Interface {
		return t
	}
	if t.notJSON = codec.CheckJSON(want); t.notJSON == nil {
		if known := nodeapi.Declare(name, want); known != want {
			t.notJSON = fmt.Errorf("the name has been declared with the type %v", known)
		}
	}
	return t
}

// Name returns the name that New was given.
func (t Topic[E]) Name() string { return t.name }

// Publish returns once the topic has the events, and does not wait for them to be handled. They stay together, and must fit into one
// message. Its errors are those of grain.Ask: after rma.ErrOutcomeUnknown they may have been published, and after any other they have not.
func (t Topic[E]) Publish(ctx context.Context, n *actors.Node, key string, events ...E) error {
	all, name, err := t.on(n, key)
	if err != nil {
		return err
	}
	messages := make([]any, len(events))
	for i, e := range events {
		messages[i] = e
	}
	if reflect.TypeFor[E]().Kind() == reflect.Interface {
		return all.Publish(ctx, name, "", messages)
	}
	return all.Publish(ctx, name, t.name, messages)
}

// Subscribe has an actor or a grain get each E and [*Gap] as a message. It has no effect on one that has subscribed.
//
// It fails with actors.ErrNotAllowed for a kind that a member runs as durable grains. Subscribe a plain one that calls them.
//
// An actor's subscription ends when it stops. If it is on another node, that node's Config.Allow and Config.Authorize must admit it.
// A grain's lasts for as long as the cluster has a member, and each publication activates the grain.
func (t Topic[E]) Subscribe[S Subscriber](ctx context.Context, n *actors.Node, key string, s S) error {
	return t.set(ctx, n, key, s, true)
}

// Unsubscribe undoes Subscribe, from any node. A grain can still get publications that were on their way.
func (t Topic[E]) Unsubscribe[S Subscriber](ctx context.Context, n *actors.Node, key string, s S) error {
	return t.set(ctx, n, key, s, false)
}

func (t Topic[E]) set[S Subscriber](ctx context.Context, n *actors.Node, key string, s S, on bool) error {
	all, name, err := t.on(n, key)
	if err != nil {
		return err
	}
	if id, ok := any(s).(*cluster.ClusterIdentity); ok {
		if on {
			if err := all.CheckKind(id.GetKind()); err != nil {
				return fmt.Errorf("subscribing a grain of kind %q: %w", id.GetKind(), err)
			}
		}
		return all.SetGrain(ctx, name, id.GetIdentity(), id.GetKind(), on)
	}
	return all.SetPID(ctx, name, any(s).(*actor.PID), on)
}

// Follow subscribes, and returns the events for one loop. Each error is a [*Gap], after which the events go on. The subscription ends
// with the loop, with ctx, or with the node.
func (t Topic[E]) Follow(ctx context.Context, n *actors.Node, key string) (iter.Seq2[E, error], error) {
	all, name, err := t.on(n, key)
	if err != nil {
		return nil, err
	}
	messages, err := all.Follow(ctx, name, func(message any) error {
		if _, ok := message.(E); !ok {
			return fmt.Errorf("a %T in place of a %v: %w", message, reflect.TypeFor[E](), actors.ErrUnknownType)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return func(yield func(E, error) bool) {
		for m := range messages {
			var event E
			var err error
			if gap, ok := m.(*Gap); ok {
				err = gap
			} else {
				event = m.(E)
			}
			if !yield(event, err) {
				return
			}
		}
	}, nil
}

// on returns a node's topics, and the name of a key's topic.
func (t Topic[E]) on(n *actors.Node, key string) (all nodeapi.Topics, name string, err error) {
	if t.name == "" || strings.Contains(t.name, "/") {
		return nil, "", fmt.Errorf("topic %q: %w", t.name, errName)
	}
	var hooks *nodeapi.Hooks
	if n != nil {
		hooks = nodeapi.Of(n.ActorSystem())
	}
	if hooks != nil {
		all = hooks.Topics.Get()
	}
	if all == nil {
		return nil, "", fmt.Errorf("topic %q: %w", t.name, ErrNoTopics)
	}
	if sample := *new(E); t.notJSON != nil && !hooks.Encodable(sample) {
		return nil, "", fmt.Errorf("topic %q cannot carry a %T: %w: %w", t.name, sample, t.notJSON, actors.ErrNotProtobuf)
	}
	if key == "" {
		return all, t.name, nil
	}
	return all, t.name + "/" + key, nil
}
