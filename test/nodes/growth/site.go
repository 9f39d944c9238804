package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/internal/protoactor/remoting"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

const readWrite = rma.RemoteRead | rma.RemoteWrite

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func together(n int, f func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}

// until waits until a counter has reached n.
func until(counter *atomic.Int64, n int) {
	for limit := time.Now().Add(2 * time.Minute); counter.Load() < int64(n); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			panic(fmt.Sprintf("only %d of %d have been counted", counter.Load(), n))
		}
	}
}

// site is the network of one run.
type site struct {
	rail.Kind
	ctx     context.Context
	network *railtest.Network
	rails   int
	dials   atomic.Int64
	steps   []step
}

func newSite(ctx context.Context, d dimension) *site {
	network := railtest.NewNetwork(railtest.Buffer(cmp.Or(d.buffer, 64<<10)))
	return &site{Kind: network.Kind(), ctx: ctx, network: network, rails: max(d.rails, 1)}
}

// Dial implements rail.Kind.
func (s *site) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	s.dials.Add(1)
	return s.Kind.Dial(ctx, local, remote)
}

func address(host, nic int) string { return fmt.Sprintf("host%d-nic%d:7400", host, nic) }

// wires calls f for each cable between two hosts.
func (s *site) wires(a, b int, f func(railtest.Wire)) {
	for from := range s.rails {
		for to := range s.rails {
			f(s.network.Wire(address(a, from), address(b, to)))
		}
	}
}

// stall holds back all bytes between two hosts for a second.
func (s *site) stall(a, b int) {
	s.wires(a, b, func(w railtest.Wire) { w.Stall(railtest.Both) })
	time.AfterFunc(time.Second, func() { s.wires(a, b, railtest.Wire.Heal) })
}

// node has an actor "echo", and an actor "mute" that counts requests, and never answers.
type node struct {
	*actors.Node
	unanswered atomic.Int64
}

var echo = actor.PropsFromFunc(func(c actor.Context) {
	if body, ok := c.Message().([]byte); ok && c.Sender() != nil {
		c.Respond(body)
	}
})

// offline discards a system's log, and closes the socket of protoactor's cluster, which would keep virtual time from passing.
type offline struct {
	slog.Handler
	system *actor.ActorSystem
}

func (offline) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }
func (o offline) WithAttrs([]slog.Attr) slog.Handler             { return o }

func (o offline) Handle(_ context.Context, record slog.Record) error {
	if record.Message == remoting.Starting {
		remoting.StopServer(o.system)
	}
	return nil
}

func (s *site) start(host int, cfg actors.Config) *node {
	cfg.Transports, cfg.Logger, cfg.Secret = []rail.Kind{s}, zap.NewNop(), []byte("the secret of the nodes of one run")
	for nic := range s.rails {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: s.Name(), Address: address(host, nic)})
	}
	system := actors.NewSystem(actor.WithLoggerFactory(func(system *actor.ActorSystem) *slog.Logger {
		return slog.New(offline{slog.DiscardHandler, system})
	}))
	n := &node{Node: must(actors.Start(system, cfg))}
	must(system.Root.SpawnNamed(echo, "echo"))
	n.spawn("mute", func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			n.unanswered.Add(1)
		}
	})
	return n
}

// pair starts hosts 0 and 1, and connects them.
func (s *site) pair(cfg actors.Config) (a, b *node) {
	a, b = s.start(0, cfg), s.start(1, cfg)
	s.call(a, b)
	time.Sleep(time.Second)
	return a, b
}

// crowd starts n hosts from first on, each of which calls hub.
func (s *site) crowd(hub *node, first, n int, cfg actors.Config) (list []*node) {
	for i := range n {
		list = append(list, s.start(first+i, cfg))
		s.call(list[i], hub)
	}
	return list
}

func (s *site) call(from, to *node) { must(from.Ask(s.ctx, to.pid("echo"), []byte("request"))) }

// stopAll shuts nodes down, and gives their peers a second to notice. Some have open calls, which is no failure here.
func (s *site) stopAll(nodes ...*node) {
	together(len(nodes), func(i int) {
		ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second)
		defer cancel()
		_ = nodes[i].Shutdown(ctx)
	})
	time.Sleep(time.Second)
}

func (n *node) pid(id string) *actor.PID { return actor.NewPID(n.Address(), id) }

func (n *node) spawn(id string, receive actor.ReceiveFunc) *actor.PID {
	return must(n.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(receive), id))
}

// counter spawns an actor that counts the messages of one type.
func counter[M any](n *node, id string) (*actor.PID, *atomic.Int64) {
	count := new(atomic.Int64)
	return n.spawn(id, func(c actor.Context) {
		if _, ok := c.Message().(M); ok {
			count.Add(1)
		}
	}), count
}

// watchers spawns so many actors that watch one of another node, and returns the count of their Terminated.
func (n *node) watchers(count int, target *actor.PID) *atomic.Int64 {
	ended := new(atomic.Int64)
	props := actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			c.Watch(target)
		case *actor.Terminated:
			ended.Add(1)
		}
	})
	for range count {
		n.ActorSystem().Root.Spawn(props)
	}
	return ended
}

// poll opens so many calls that another node never answers, and returns the count of those that have ended.
func (n *node) poll(ctx context.Context, count int, to *node) *atomic.Int64 {
	want := int(to.unanswered.Load()) + count
	self, ended := counter[*actors.Answer](n, fmt.Sprint("polls ", to.Address(), " ", want))
	for i := range count {
		check(n.AskAsync(ctx, to.pid("mute"), []byte("poll"), self, nil))
		if i%1000 == 999 { // AskAsync does not wait for credit
			time.Sleep(time.Millisecond)
		}
	}
	until(&to.unanswered, want)
	return ended
}
