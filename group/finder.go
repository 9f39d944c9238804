package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"railyard/discovery"
	"railyard/endpoint"
)

// resolveEvery is how soon the group notices that an entry has moved away from a node that is still running.
const resolveEvery = 30 * time.Second

// followFinder keeps one goroutine for each address that is listed.
func (g *Group) followFinder() {
	var changed <-chan struct{}
	if changing, ok := g.cfg.Finder.(discovery.Changing); ok {
		changed = changing.Changed()
	}
	listed := make(map[string]context.CancelFunc)
	for failing := false; g.ctx.Err() == nil; await(g.ctx, time.After(discovery.DefaultInterval), changed) {
		addresses, err := g.cfg.Finder.Find(g.ctx)
		if err != nil && !failing && g.ctx.Err() == nil {
			g.node.ActorSystem().Logger().Warn("group discovery failed", "kind", g.cfg.Kind, "error", err)
		}
		failing = err != nil
		if failing {
			continue
		}
		unlisted := maps.Clone(listed)
		for _, address := range addresses {
			delete(unlisted, address)
			if listed[address] == nil {
				ctx, cancel := context.WithCancel(g.ctx)
				listed[address] = cancel
				g.work.Go(func() { g.followAddress(ctx, address) })
			}
		}
		for address, cancel := range unlisted {
			cancel()
			delete(listed, address)
		}
	}
}

// followAddress keeps a member on the node behind an address, until ctx ends. Only a session tells which node that is.
func (g *Group) followAddress(ctx context.Context, address string) {
	var r *rank
	for ctx.Err() == nil {
		node, ended := "", (<-chan struct{})(nil)
		if session := g.connect(ctx, address); session != nil {
			node, ended = session.Address(), session.Done()
		}
		r = g.relist(r, node)
		await(ctx, time.After(resolveEvery), ended)
	}
	g.relist(r, "")
}

// relist moves an entry of the finder from a rank, which may be nil, to the rank on a node, or with "" to none.
func (g *Group) relist(old *rank, node string) (r *rank) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if old != nil && old.Address == node {
		return old
	}
	if old != nil {
		old.listings--
		if old.listings == 0 {
			g.setState(old, Removed, nil)
		}
	}
	if node == "" || g.Err() != nil {
		return nil
	}
	if i := slices.IndexFunc(g.ranks, func(r *rank) bool { return r.State != Removed && r.Address == node }); i < 0 {
		r = g.add(node, old)
	} else {
		r = g.ranks[i]
		if r.listings == 0 {
			r.listings++ // the application has added it, and it stays
		}
	}
	r.listings++
	return r
}

// connect waits for a session. It returns nil if ctx ends, or the address is this node's.
func (g *Group) connect(ctx context.Context, address string) *endpoint.Endpoint {
	for {
		session, err := g.node.Connect(ctx, address)
		if err == nil || errors.Is(err, endpoint.ErrOwnAddress) || !sleep(ctx, time.Second) {
			return session
		}
	}
}
