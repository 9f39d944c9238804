package grain

import (
	"context"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/internal/clusterpb"
	"railyard/internal/base/cause"
)

// noTopicsPrefix and a kind's name are the name of its mark. Every node knows each member's kinds, so it knows the marks too.
const noTopicsPrefix = "no-topics:"

var errCannotSubscribe = cause.Reword(actors.ErrNotAllowed, "this kind takes no publications; subscribe a plain grain that calls it")

// NoTopics returns a mark for a kind whose grains would ignore publications, as durable ones do. Pass both to cluster.WithKinds.
// While a member has the mark, subscribing such a grain fails with actors.ErrNotAllowed on every node.
func NoTopics(kind string) *cluster.Kind {
	return cluster.NewKind(noTopicsPrefix+kind, actor.PropsFromFunc(func(actor.Context) {}))
}

func isMark(kind string) bool { return strings.HasPrefix(kind, noTopicsPrefix) }

func (t *topics) checkSubscribable(ctx context.Context, name, identity, kind string) error {
	if len(t.view.Load().list()) == 0 { // a node that has found the topic knows the members
		if _, _, err := t.call(ctx, name, &topicCall{Verb: clusterpb.TopicCall_LOCATE}, nil); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(t.view.Load().list(), func(m *cluster.Member) bool { return m.HasKind(noTopicsPrefix + kind) }) {
		return grainError(identity, kind, errCannotSubscribe)
	}
	return nil
}
