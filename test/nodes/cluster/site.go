package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/rail"
	"railyard/rail/railtest"
)

// This file is a site like a container platform: each process takes an address from a pool, which two clusters and their jobs share.
// site_history.go has what happens there.

const (
	production = "production"
	staging    = "staging"
	// hosts is the size of the pool.
	hosts = 10
)

// role is what a process is started as. Without a cluster it runs only a node.
type role struct {
	cluster  string
	client   bool
	timeout  time.Duration
	dialsOut bool // nobody can open a connection to it
}

// process is one run of a node. Owner of ended: site.mu.
type process struct {
	*actorstest.Node
	role
	grains *cluster.Cluster
	ended  bool
}

// site is one run. It shares the trace and the ways to fail with a world.
type site struct {
	*world
	// Owner: world.mu.
	processes [hosts]*process
	active    map[string]*process // the activations of production, by identity

	logMu sync.Mutex
	// Owner: logMu.
	warnings []string
	dials    map[string]int // by the members of production, by address

	// Owner of the rest: the test's goroutine. freed has the free hosts, those that have become so last at the end.
	freed []int
	next  role
	// renamed, if set, replaces the host in a starting process's addresses.
	renamed string
}

func newSite(t *testing.T, w *world) *site {
	s := &site{world: w, active: make(map[string]*process), dials: make(map[string]int)}
	w.Cluster = actorstest.New(siteLog{t, s}, hosts, actorstest.Links(200*time.Microsecond, 0), actorstest.Configure(s.configure),
		actorstest.Configure(w.findNetwork))
	for i := range hosts {
		w.Kill(i)
		s.freed = append(s.freed, i)
	}
	s.mend()
	return s
}

// siteLog collects the nodes' warnings.
type siteLog struct {
	testing.TB
	site *site
}

func (l siteLog) Output() io.Writer { return l }

func (l siteLog) Write(line []byte) (int, error) {
	l.site.logMu.Lock()
	defer l.site.logMu.Unlock()
	l.site.warnings = append(l.site.warnings, string(line))
	return len(line), nil
}

// takeWarnings returns those since its last call.
func (s *site) takeWarnings() []string {
	s.logMu.Lock()
	defer s.logMu.Unlock()
	warnings := s.warnings
	s.warnings = nil
	return warnings
}

// dialer counts a member's dials.
type dialer struct {
	rail.Kind
	site *site
}

// Dial implements rail.Kind.
func (d dialer) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	d.site.logMu.Lock()
	d.site.dials[remote]++
	d.site.logMu.Unlock()
	return d.Kind.Dial(ctx, local, remote)
}

func (s *site) dialsTo(host string) (count int) {
	s.logMu.Lock()
	defer s.logMu.Unlock()
	for address, n := range s.dials {
		if strings.HasPrefix(address, host) {
			count += n
		}
	}
	return count
}

func (s *site) configure(i int, cfg *actors.Config) {
	r := s.next
	if r.cluster == production && !r.client {
		cfg.Transports[0] = dialer{cfg.Transports[0], s}
	}
	if r.dialsOut {
		cfg.Transports[0] = unreachable{cfg.Transports[0]}
	}
	if s.renamed != "" {
		for k := range cfg.Rails {
			cfg.Rails[k].Address = fmt.Sprintf("%s-rail%d:7400", s.renamed, k)
		}
	}
	if r.cluster != "" {
		cfg.Setup = func(*actors.Node) error { return s.enter(&process{Node: s.Node(i), role: r}) }
	}
}

// unreachable is the network of a node that closes each connection that others open.
type unreachable struct{ rail.Kind }

// Listen implements rail.Kind.
func (u unreachable) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	l, err := u.Kind.Listen(ctx, b)
	return closing{l}, err
}

type closing struct{ rail.Listener }

// Accept implements rail.Listener.
func (l closing) Accept() (rail.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		conn.Kill()
	}
}

// service lists the running members of a cluster, as DNS does for a headless service.
type service struct {
	*site
	name string
}

// Find implements discovery.Finder.
func (v service) Find(context.Context) (addresses []string, _ error) {
	for _, p := range v.running(v.name, false) {
		if !p.dialsOut {
			addresses = append(addresses, p.Address())
		}
	}
	return addresses, nil
}

func (s *site) running(name string, clients bool) (all []*process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.processes {
		if p != nil && !p.ended && p.cluster == name && p.client == clients {
			all = append(all, p)
		}
	}
	return all
}

// enter runs in a node's Config.Setup.
func (s *site) enter(p *process) error {
	quorum := map[string]int{production: s.quorum(), staging: 1}[p.cluster]
	provider, err := membership.New(p.Node.Node, membership.Config{Seeds: service{s, p.cluster}, Quorum: quorum, Timeout: p.timeout})
	if err != nil {
		return err
	}
	p.grains = cluster.New(p.System, cluster.Configure(p.cluster, provider, grain.Lookup(p.Node.Node), actors.ClusterRemote(p.Node.Node),
		cluster.WithKinds(cluster.NewKind(kind, actor.PropsFromProducer(func() actor.Actor { return s.produceEcho(p) })))))
	p.grains.Config.GossipInterval = time.Second
	if p.client {
		p.grains.StartClient()
	} else {
		p.grains.StartMember()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.processes[p.Index] = p
	return nil
}

// produceEcho returns a grain that answers with the name of its cluster.
func (s *site) produceEcho(p *process) actor.Actor {
	var identity string
	return actor.ReceiveFunc(func(c actor.Context) {
		if _, call := c.Message().([]byte); call {
			c.Respond([]byte(p.cluster))
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		switch m := c.Message().(type) {
		case *cluster.ClusterInit:
			identity = p.cluster + "/" + m.Identity.GetIdentity()
			if other := s.active[identity]; other != nil && !other.ended && !p.ended {
				s.failLocked("overlap", "grain %s starts on host %d while it runs on host %d", identity, p.Index, other.Index)
			}
			s.active[identity] = p
		case *actor.Stopped:
			if s.active[identity] == p {
				delete(s.active, identity)
			}
		}
	})
}

// start starts a process, mostly at the address that has become free last.
func (s *site) start(r role) *process {
	k := len(s.freed) - 1
	if r.cluster == production && !r.client && s.rand.IntN(4) > 0 {
		k = s.rand.IntN(len(s.freed))
	}
	i := s.freed[k]
	s.freed = slices.Delete(s.freed, k, k+1)
	s.log("host %d starts %+v", i, r)
	s.next = r
	s.Restart(i)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.processes[i]
}

func (s *site) release(p *process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.ended = true
	s.freed = append(s.freed, p.Index)
}

func (s *site) crash(p *process) {
	s.note("kill", p.Index)
	s.release(p)
	s.Kill(p.Index)
}

// stop ends a process as the guide says.
func (s *site) stop(p *process) {
	s.note("leave", p.Index)
	if !p.client {
		p.grains.Shutdown(true)
	}
	s.release(p)
	_ = s.Stop(p.Index) // a healthy history shows a loss in its log
}

// mend ends all faults. As in separateSwitches, a rail reaches only the same rail of other hosts.
func (s *site) mend() {
	s.Heal()
	for a := range hosts {
		for b := range hosts {
			if a != b {
				s.wire(s.Address(a, 0), s.Address(b, 1)).Cut()
			}
		}
	}
}

// wires calls f for each link between two hosts.
func (s *site) wires(a, b *process, f func(railtest.Wire)) {
	for k := range 2 {
		f(s.wire(s.Address(a.Index, k), s.Address(b.Index, k)))
	}
}

// ask makes one call. No other cluster may answer it.
func (s *site) ask(ctx context.Context, from *process, number int) error {
	reply, err := grain.Ask[[]byte](ctx, from.Node.Node, from.grains, keyOf(number), kind, []byte("who?"))
	if err == nil && string(reply) != from.cluster {
		s.fail("stranger", "%s has answered a call of %s from host %d", reply, from.cluster, from.Index)
	}
	return err
}

// requireService requires that each grain answers one of the callers within the limit. They keep trying meanwhile.
func (s *site) requireService(limit time.Duration, callers []*process) {
	began := time.Now()
	var calls sync.WaitGroup
	for number := range grains {
		from := callers[rand.IntN(len(callers))]
		calls.Go(func() {
			for {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				err := s.ask(ctx, from, number)
				cancel()
				if err == nil {
					return
				}
				if time.Since(began) > limit {
					s.fail("service", "host %d gets no answer after %v: %v", from.Index, limit, err)
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	calls.Wait()
}
