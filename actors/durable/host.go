package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/actors/tracing"
)

const (
	defaultKeep = 24 * time.Hour
	defaultIdle = time.Minute
	// storeTime limits each operation of the store.
	storeTime = 5 * time.Second
)

// Host runs durable grains on a member. A node that only calls them needs none, and uses membership.Join.
type Host struct {
	// Store is the same for all members.
	Store *Store
	// Kinds are the kinds that this member runs.
	Kinds Kinds
	// Keep is how long the receipt of a call is stored, and so how long [Kind.Ask] can repeat it. The default is a day.
	Keep time.Duration
	// Idle is the time without a request after which a grain leaves the memory. The default is a minute.
	Idle time.Duration
	// Tracing finds the caller's trace for a handler's context. The default is W3C trace context. Callers need actors.Config.Tracer.
	Tracing tracing.Tracing
}

// host is a Host that runs.
type host struct {
	Host
	node *actors.Node
	// life ends with the node.
	life context.Context
	log  *logger

	reads       group[*query]
	commits     group[*write]
	queuedBytes atomic.Int64

	sharing *sharing
	wakers  *wakers
}

// Join is membership.Join for a member that runs the host's kinds, beside any that the options name. Call it in actors.Config.Setup.
//
// It fails with [ErrConfig] for a kind that has no handler or an unusable type, and if the members that answer within a second have another
// store. If that shows only later, the node runs no grain, and is not ready.
//
// The node is also not ready while the store is unreachable, and reports the messages and reminders that keep failing.
func (h Host) Join(n *actors.Node, name string, cfg membership.Config, options ...cluster.ConfigOption) (*cluster.Cluster, error) {
	definitions, err := h.definitions()
	if err != nil {
		return nil, err
	}
	if n == nil || n.ActorSystem() == nil {
		return nil, fmt.Errorf("%w: the node is nil (in Config.Setup, use its argument)", ErrConfig)
	}
	h.Keep, h.Idle = cmp.Or(h.Keep, defaultKeep), cmp.Or(h.Idle, defaultIdle)
	if h.Tracing == (tracing.Tracing{}) {
		h.Tracing = tracing.New(nil)
	}
	life, end := context.WithCancel(context.Background())
	m := &host{
		Host: h, node: n, life: life, log: newLogger(n.ActorSystem().Logger()),
		reads: group[*query]{run: h.Store.read}, commits: group[*write]{run: h.Store.commit},
	}
	m.sharing, m.wakers = newSharing(m), newWakers(m)
	c, err := m.join(name, cfg, definitions, options)
	if err != nil {
		end()
		return nil, err
	}
	go func() {
		<-n.Done()
		end()
	}()
	return c, nil
}

func (h *host) join(name string, cfg membership.Config, all []*definition, options []cluster.ConfigOption) (*cluster.Cluster, error) {
	kinds := []*cluster.Kind{cluster.NewKind(wakerKind, actor.PropsFromProducer(func() actor.Actor { return &waker{wakers: h.wakers} }))}
	for _, d := range all {
		props := actor.PropsFromProducer(func() actor.Actor { return &activation{host: h, kind: d} })
		kinds = append(kinds, cluster.NewKind(d.name, props), grain.NoTopics(d.name))
	}
	events := h.node.ActorSystem().EventStream
	subscription := events.Subscribe(h.sharing.observe)
	context.AfterFunc(h.life, func() { events.Unsubscribe(subscription) })
	c, err := membership.Join(h.node, name, cfg, append(slices.Clip(options), cluster.WithKinds(kinds...))...)
	if err != nil {
		return nil, err
	}
	if err := h.sharing.start(); err != nil {
		// The others must not wait for this member. The cluster's own Shutdown would take seconds, and stop the actor system too.
		err = errors.Join(err, c.Config.ClusterProvider.Shutdown(true))
		c.Gossip.Shutdown()
		return nil, err
	}
	h.node.Monitor(newMonitor(h))
	for shard := range shards {
		go grain.Keep(h.life, h.node, c, strconv.Itoa(shard), wakerKind)
	}
	return c, nil
}

// definitions checks the host, and returns its kinds with those that publish for them.
func (h Host) definitions() ([]*definition, error) {
	switch {
	case h.Store == nil || h.Store.tables == nil:
		return nil, fmt.Errorf("%w: Store must be from durable.SQL or durable.Memory", ErrConfig)
	case len(h.Kinds) == 0 || slices.Contains(h.Kinds, nil):
		return nil, fmt.Errorf("%w: Kinds must list results of durable.Define", ErrConfig)
	case h.Keep < 0 || h.Idle < 0:
		return nil, fmt.Errorf("%w: Keep and Idle must not be negative", ErrConfig)
	}
	byName := make(map[string]*definition)
	var mistakes []error
	for _, k := range h.Kinds {
		d := k.defined()
		mistakes = append(mistakes, d.check())
		if len(d.handlers) == 0 {
			mistakes = append(mistakes, fmt.Errorf("%w: the kind %q has no handler", ErrConfig, d.name))
		}
		if byName[d.name] != nil {
			mistakes = append(mistakes, fmt.Errorf("%w: two kinds have the name %q", ErrConfig, d.name))
		}
		byName[d.name] = d
		for _, publisher := range d.publishers {
			byName[publisher.name] = publisher
		}
	}
	return slices.Collect(maps.Values(byName)), errors.Join(mistakes...)
}

// sleep reports whether the time has passed before the end of ctx.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
