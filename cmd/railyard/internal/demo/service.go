package demo

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

const (
	serviceCallers = 16
	callPause      = 50 * time.Millisecond
	slowHandler    = 150 * time.Millisecond
	callLimit      = time.Minute
)

// service is the load of calls behind the page's two switches. Node a calls the actor "orders" on a third node, c, which asks the actor
// "ledger" on node a before it answers. One switch slows the ledger down, and the other restarts node c. The first use of either starts it.
//
// Owner: run.direct, which closes it.
type service struct {
	a      *half
	secret []byte

	started, slow                             atomic.Bool
	answered, retried, failed, twice, restart atomic.Uint64
	callers                                   sync.WaitGroup

	mu sync.Mutex
	// Owner of the rest: mu, which is held during a restart.
	node   *actors.Node
	system *actor.ActorSystem
	stop   context.CancelFunc
	closed bool
}

// serviceState is what /api/state has of it.
type serviceState struct {
	Started  bool   `json:"started"`
	Slow     bool   `json:"slow"`
	Answered uint64 `json:"answered"`
	Retried  uint64 `json:"retried"`
	Failed   uint64 `json:"failed"`
	RanTwice uint64 `json:"ran_twice"`
	Restarts uint64 `json:"restarts"`
}

func (s *service) state() serviceState {
	return serviceState{s.started.Load(), s.slow.Load(), s.answered.Load(), s.retried.Load(), s.failed.Load(), s.twice.Load(),
		s.restart.Load()}
}

// act runs a command, and reports whether it is one of the service's.
func (s *service) act(command string) (handled bool, err error) {
	if command != "actor slow" && command != "actor fast" && command != "restart" {
		return false, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return true, errors.New("the demo is ending")
	}
	if !s.started.Load() {
		if err := s.begin(); err != nil {
			return true, err
		}
	}
	if command != "restart" {
		s.slow.Store(command == "actor slow")
		return true, nil
	}
	if s.answered.Load() == 0 {
		time.Sleep(10 * callPause) // so that this restart is under load too
	}
	if err = errors.Join(s.stopNode(), s.startNode(s.node.Address())); err == nil {
		s.restart.Add(1)
	}
	return true, err
}

func (s *service) begin() error {
	if err := s.startNode("127.0.0.1:0"); err != nil {
		return err
	}
	s.a.admit(s.node.Address())
	var last [serviceCallers]uint64
	if _, err := s.a.system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.UInt64Value); ok {
			if s.slow.Load() {
				time.Sleep(slowHandler)
			}
			if last[m.Value%serviceCallers] >= m.Value {
				s.twice.Add(1)
			}
			last[m.Value%serviceCallers] = m.Value
			c.Respond(m)
		}
	}), "ledger"); err != nil {
		return errors.Join(fmt.Errorf("starting the ledger: %w", err), s.stopNode())
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	for i := range uint64(serviceCallers) {
		orders := actor.NewPID(s.node.Address(), "orders")
		s.callers.Go(func() { s.call(ctx, orders, serviceCallers+i) })
	}
	s.started.Store(true)
	return nil
}

// call makes numbered calls until ctx ends. It repeats only those that did not run.
func (s *service) call(ctx context.Context, orders *actor.PID, number uint64) {
	for sleep(ctx, callPause) == nil {
		within, cancel := context.WithTimeout(ctx, callLimit)
		_, err := s.a.node.Ask(within, orders, wrapperspb.UInt64(number))
		cancel()
		_, ran := errors.AsType[*actors.ReplyError](err)
		switch {
		case err == nil:
			s.answered.Add(1)
		case ran || errors.Is(err, rma.ErrOutcomeUnknown):
			s.failed.Add(1)
		default:
			s.retried.Add(1)
			continue
		}
		number += serviceCallers
	}
}

func (s *service) startNode(address string) error {
	system, home := quietSystem(), s.a.node.Address()
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.UInt64Value); ok {
			node := actors.NodeOf(c)
			actors.Await(c, func(ctx context.Context) (any, error) { return node.Ask(ctx, actor.NewPID(home, "ledger"), m) },
				func(reply any, err error) {
					if err != nil {
						reply = err
					}
					c.Respond(reply)
				})
		}
	}), "orders")
	var node *actors.Node
	if err == nil {
		node, err = actors.Start(system, actors.Config{Name: "c", Secret: s.secret, Rails: []rail.Binding{rail.TCP(address)}})
	}
	if err != nil {
		system.Shutdown()
		return fmt.Errorf("node c: %w", err)
	}
	s.node, s.system = node, system
	return nil
}

func (s *service) stopNode() error {
	system := s.system
	if s.system = nil; system == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*endWait)
	defer cancel()
	defer system.Shutdown()
	return s.node.Shutdown(ctx)
}

func (s *service) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed = true; s.started.Load() {
		s.slow.Store(false)
		s.stop()
		s.callers.Wait()
		_ = s.stopNode() // cut cables do not lead there, and the verdict is about nodes a and b
	}
}
