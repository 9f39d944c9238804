package grain

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/eventstream"
	"github.com/asynkron/protoactor-go/remote"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor"
)

// This file keeps the application's subscribers out of the goroutines of the placement actor and of the provider.

// HandleFailure implements actor.SupervisorStrategy. Each strategy publishes an event, and then only sends to the failed grain.
func (p *placement) HandleFailure(system *actor.ActorSystem, supervisor actor.Supervisor, grain *actor.PID,
	restarts *actor.RestartStatistics, reason, message any) {
	go p.strategyFor(grain, reason, message).HandleFailure(system, supervisor, grain, restarts, reason, message)
}

// publishStops is an actor that publishes the stops of this member's grains, in their order.
func publishStops(c actor.Context) {
	if event, ok := c.Message().(*cluster.ActivationTerminated); ok {
		c.ActorSystem().EventStream.Publish(event)
	}
}

// divertTopologies gives the cluster's member list and gossip a private stream. Each topology goes from there to the node's views and to
// the gossip at once, and to the actor system's subscribers from another goroutine. The provider and the gossip must not have started.
func (l *lookup) divertTopologies() error {
	c, views := l.cluster, &l.hooks.Views
	latest := make(chan cluster.Members, 1)
	system, config, private := *c.ActorSystem, *c.Config, *c
	system.Root = system.Root.Copy().WithSenderMiddleware(l.delayFarewell)
	system.EventStream = eventstream.NewEventStream()
	system.EventStream.Subscribe(func(event any) {
		t, ok := event.(*cluster.ClusterTopology)
		if !ok {
			return
		}
		views.Publish(nodeapi.FromMemberList, t)
		select { // the member list's lock keeps other senders out
		case <-latest:
		default:
		}
		latest <- t.GetMembers()
	})
	config.MemberStrategyBuilder = func(_ *cluster.Cluster, kind string) cluster.MemberStrategy {
		return c.Config.MemberStrategyBuilder(c, kind)
	}
	private.ActorSystem = &system
	private.Config = &config
	if err := protoactor.DivertCluster(&private, c.Gossip, c.MemberList, cluster.NewMemberList); err != nil {
		return err
	}
	views.Attach(nodeapi.FromMemberList)
	go announce(l.life, c.ActorSystem, latest)
	return nil
}

// delayFarewell holds back one message until this member's grains have stopped. The cluster's Shutdown begins by gossiping that the
// member has left, which would make the others start its grains while they still run here.
func (l *lookup) delayFarewell(send actor.SenderFunc) actor.SenderFunc {
	return func(c actor.SenderContext, to *actor.PID, envelope *actor.MessageEnvelope) {
		if set, ok := envelope.Message.(*cluster.SetGossipState); !ok || set.GossipStateKey != cluster.GracefullyLeftKey {
			send(c, to, envelope)
			return
		}
		go func() {
			l.Shutdown()
			send(c, to, envelope)
		}()
	}
}

// announce publishes what protoactor's member list would. A slow subscriber misses the topologies in between.
func announce(ctx context.Context, system *actor.ActorSystem, latest <-chan cluster.Members) {
	for before := cluster.NewMemberSet(nil); ; {
		var now *cluster.MemberSet
		select {
		case members := <-latest:
			now = cluster.NewMemberSet(members)
		case <-ctx.Done():
			return
		}
		if now.Equals(before) {
			continue
		}
		t := &cluster.ClusterTopology{
			TopologyHash: now.TopologyHash(), Members: now.Members(),
			Joined: now.Except(before).Members(), Left: before.Except(now).Members(),
		}
		before = now
		for _, m := range t.GetLeft() {
			system.EventStream.Publish(&remote.EndpointTerminatedEvent{Address: m.Address()})
		}
		system.EventStream.Publish(t)
	}
}
