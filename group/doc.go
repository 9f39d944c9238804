// Package group keeps one actor alive at each of several addresses, calls them together, and sends them all the same memory, which they
// pass on to each other.
//
//	// On each member's node:
//	store := group.NewStore(actors.PoolConfig{Limit: 256 << 20})
//	cfg.Kinds = map[string]*actor.Props{"worker": store.Kind(props)}
//
//	// On the owner's node:
//	g, err := group.Start(node, group.Config{Kind: "worker", Addresses: addresses})
//	err = g.Wait(ctx, len(addresses))
//	err = g.Broadcast(ctx, message, weights.Ref()) // each member gets a *group.Version
//	results, err := group.AskAll[*Gradient](ctx, g, request)
//
// Inside Receive, wrap whatever takes a context in actors.Await. Nothing else blocks.
//
// A kind without a [Store] can be supervised and called. Its actors get no broadcasts and no [Joined], they are live as soon as they are
// spawned, and their own node restarts them after a panic, unknown to the group.
package group
