package membership

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"

	"railyard/actors"
)

// This file adapts two of protoactor's actors to members that can be outside their own view, and change their IDs.

// gossipPatience is the least time that a gossip request gets. It outlasts the second for which StartMember may hold up a newcomer, and is
// no longer than the sleep in the cluster's Shutdown, or the node's would wait for gossip to a silent member.
const gossipPatience = 2 * time.Second

// gossip is protoactor's actor, without its check that a request is from a known member. A request names its receiver by mistake, so that
// check fails whenever this member has no quorum. It also forgets the processes that have ended.
type gossip struct {
	*cluster.GossipActor
	memory *memory
}

// Receive implements actor.Actor.
func (g gossip) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.GossipRequest:
		g.ReceiveState(m.GetState(), c) // the rest of protoactor's handler has no effect
		c.Respond(new(cluster.GossipResponse))
	case *cluster.SendGossipStateRequest:
		g.memory.runRound(time.Now(), func() { g.sendState(c) })
	case *cluster.ClusterTopology:
		g.memory.setView(m.GetMembers())
		g.GossipActor.Receive(c)
	default:
		g.GossipActor.Receive(c)
	}
}

// shuffling guards the random source with which protoactor orders the receivers of a round. All members in a process share that source, and
// it has no lock of its own.
var shuffling sync.Mutex

// sendState runs protoactor's round. That shuffles before it first uses its context, so the lock is free again before anything can wait.
func (g gossip) sendState(c actor.Context) {
	shuffling.Lock()
	shuffled := sync.OnceFunc(shuffling.Unlock)
	defer shuffled()
	g.GossipActor.Receive(round{c, shuffled})
}

// round is the context of one round of gossip. It calls shuffled before each method that may wait.
type round struct {
	actor.Context
	shuffled func()
}

// RequestFuture implements actor.Context.
func (r round) RequestFuture(pid *actor.PID, message any, timeout time.Duration) actor.Future {
	r.shuffled()
	return r.Context.RequestFuture(pid, message, timeout)
}

// Respond implements actor.Context.
func (r round) Respond(response any) {
	r.shuffled()
	r.Context.Respond(response)
}

// Logger implements actor.Context. It logs warnings at the level for debugging: protoactor warns of each request to a member that has
// failed, which the roster reports once.
func (r round) Logger() *slog.Logger {
	r.shuffled()
	return slog.New(demoting{r.Context.Logger().Handler()})
}

type demoting struct{ slog.Handler }

// Handle implements slog.Handler.
func (d demoting) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelWarn {
		r.Level = slog.LevelDebug
	}
	if !d.Enabled(ctx, r.Level) {
		return nil
	}
	return d.Handler.Handle(ctx, r)
}

// replaceGossip runs right after the cluster has started its own actor, which has no state yet.
func replaceGossip(c *cluster.Cluster, own *Config, unblock func(ids ...string)) error {
	system, cfg := c.ActorSystem, c.Config
	patience := max(cfg.GossipRequestTimeout, gossipPatience)
	produce := func() (g gossip, err error) {
		g.GossipActor = cluster.NewGossipActor(patience, system.ID, c.GetBlockedMembers, cfg.GossipFanOut, cfg.GossipMaxSend, system)
		g.memory, err = newMemory(c, g.GossipActor, own, unblock)
		return g, err
	}
	if _, err := produce(); err != nil {
		return fmt.Errorf("%w: %w", actors.ErrProtoactor, err)
	}
	if err := system.Root.PoisonFuture(system.NewLocalPID(c.Gossip.GossipActorName)).Wait(); err != nil {
		return err
	}
	_, err := system.Root.SpawnNamed(actor.PropsFromProducer(func() actor.Actor {
		g, _ := produce() // it has worked above
		return g
	}), c.Gossip.GossipActorName)
	c.MemberList.InitializeTopologyConsensus()
	return err
}

// keepSubscribers hides a change of ID from the topics, which drop the subscribers at the address of each ID that has left.
func keepSubscribers(c *cluster.Cluster, ownProcess string) {
	topics := c.GetClusterKind(cluster.TopicActorKind)
	topics.Props = topics.Props.Clone(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(c actor.ReceiverContext, envelope *actor.MessageEnvelope) {
			if t, ok := envelope.Message.(*cluster.ClusterTopology); ok {
				envelope = actor.WrapEnvelope(withoutNewIDs(t, ownProcess))
			}
			next(c, envelope)
		}
	}))
}

// withoutNewIDs returns a topology in which no member has left whose process is still a member, or is this one.
func withoutNewIDs(t *cluster.ClusterTopology, ownProcess string) *cluster.ClusterTopology {
	t = proto.CloneOf(t)
	t.Left = slices.DeleteFunc(t.Left, func(left *cluster.Member) bool {
		process := processOf(left)
		return process == ownProcess || slices.ContainsFunc(t.Members, func(m *cluster.Member) bool { return processOf(m) == process })
	})
	return t
}

func processOf(m *cluster.Member) string {
	process, _, _ := strings.Cut(m.GetId(), ".")
	return process
}
