// Package group is for applications: it keeps one actor alive at each of several addresses, calls them together, and sends them all the
// same memory, which they pass on to each other.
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
//
// # Limits
//
//   - The owner's node keeps memory for two copies of broadcast data, on top of its MaxMemory, and for up to two more while slow members
//     are still fetching older versions.
//   - A Store must fit two versions, or three if their sizes vary. Add one for each further member on the same node that may be busy when a
//     broadcast arrives.
//   - If a store has no space for a new version for a second, the member does not get that version. A member that is still starting is then
//     restarted. A live one keeps its old version, and is offered the current one again at least every 11 s.
//   - Up to 16 members exchange the pieces of a broadcast, and connect to each other for that. Larger groups form a tree of such teams,
//     and each site has its own. Their sessions stay open, and count toward MaxPeers. A node whose team would use that up gets
//     its data through a slower tree instead, which takes five sessions, the owner's included.
//   - A slow member can skip versions. A new broadcast normally aborts the transfer of the previous one. But a member that has recently
//     missed a version finishes its transfer first, and then fetches the newest.
//   - Over RDMA, the memory of a replaced version stays in use for up to 750 ms, so that reads in progress can finish.
//   - A member that a partition has cut off keeps running for its own node's OutageLimit. It can run at the same time as its replacement,
//     but the group calls only the replacement.
package group
