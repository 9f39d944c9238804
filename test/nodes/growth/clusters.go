package main

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/group"
	"railyard/rma"
)

var clusters = []dimension{
	{name: "grains on 3 members", small: 20000, large: 200000, power: 1, run: grains},
	{name: "kinds on 10 members", small: 100, large: 1000, power: 1, run: kinds},
	{name: "members", small: 10, large: 100, power: 2, run: members}, // each is connected to each
	{name: "clients of 3 members", small: 10, large: 100, power: 1, run: clients},
	{name: "group members", small: 30, large: 300, power: 1, run: groupMembers},
	{name: "MiB in a broadcast to 4 members", small: 4, large: 40, power: 1, run: broadcastSize},
}

type member struct {
	*node
	cluster *cluster.Cluster
}

// join adds the hosts from first on to the cluster of host 0. Without kinds, they are clients.
func (s *site) join(first, n, quorum, kinds int) []member {
	list := make([]member, n)
	together(n, func(i int) {
		var offered []*cluster.Kind
		for k := range kinds {
			offered = append(offered, cluster.NewKind(fmt.Sprint("kind", k), echo))
		}
		cfg := membership.Config{Seeds: discovery.Static(address(0, 0)), Quorum: quorum}
		list[i].node = s.start(first+i, actors.Config{})
		list[i].cluster = must(membership.Join(list[i].Node, "site", cfg, cluster.WithKinds(offered...)))
	})
	return list
}

func (m member) ask(s *site, identity int) {
	must(grain.Ask[[]byte](s.ctx, m.Node, m.cluster, fmt.Sprint(identity), "kind0", []byte("request")))
}

func grains(s *site, n int) {
	first := s.join(0, 3, 2, 1)[0]
	time.Sleep(3 * time.Second)
	s.step("activate", func() {
		together(50, func(caller int) {
			for i := caller; i < n; i += 50 {
				first.ask(s, i)
			}
		})
	})
	var fourth member
	s.step("a join", func() {
		fourth = s.join(3, 1, 2, 1)[0]
		time.Sleep(5 * time.Second)
	})
	for i := range n {
		first.ask(s, i)
	}
	s.step("a leave", func() { s.stopAll(fourth.node) })
}

func kinds(s *site, n int) {
	s.join(0, 10, 6, n)
	s.step("3 s after the start", func() { time.Sleep(3 * time.Second) })
}

func members(s *site, n int) {
	s.step("form", func() {
		for _, m := range s.join(0, n, n/2+1, 1) {
			for waited := 0; m.cluster.MemberList.Length() < n; waited++ {
				if time.Sleep(100 * time.Millisecond); waited > 600 {
					panic("the cluster does not form")
				}
			}
		}
	})
	time.Sleep(5 * time.Second)
	s.step("2 s idle", func() { time.Sleep(2 * time.Second) })
}

func clients(s *site, n int) {
	s.join(0, 3, 2, 1)
	for i, client := range s.join(3, n, 2, 0) {
		client.ask(s, i)
	}
	s.step("10 s idle", func() { time.Sleep(10 * time.Second) })
}

// workers starts the nodes of a group, and returns its owner, and a function that starts the group.
func workers(s *site, n, poolLimit int) (owner *node, start func() *group.Group) {
	configure := func() actors.Config {
		return actors.Config{Kinds: map[string]*actor.Props{"worker": group.NewStore(actors.PoolConfig{Limit: poolLimit}).Kind(echo)}}
	}
	owner, cfg := s.start(0, configure()), group.Config{Kind: "worker"}
	for i := range n {
		cfg.Addresses = append(cfg.Addresses, s.start(1+i, configure()).Address())
	}
	return owner, func() *group.Group {
		g := must(group.Start(owner.Node, cfg))
		check(g.Wait(s.ctx, n))
		return g
	}
}

func broadcasts(s *site, owner *node, g *group.Group, size int) {
	ref := owner.Ref(must(owner.Register(make([]byte, size), rma.RemoteRead)))
	s.step("three broadcasts", func() { repeat(3, func() { check(g.Broadcast(s.ctx, nil, ref)) }) })
}

func groupMembers(s *site, n int) {
	owner, start := workers(s, n, 1<<20)
	var g *group.Group
	s.step("start", func() { g = start() })
	broadcasts(s, owner, g, 64<<10)
	s.step("ten AskAll", func() { repeat(10, func() { must(group.AskAll[[]byte](s.ctx, g, []byte("request"))) }) })
}

func broadcastSize(s *site, n int) {
	owner, start := workers(s, 4, 4*n<<20)
	broadcasts(s, owner, start(), n<<20)
}
