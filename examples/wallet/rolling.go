package main

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
)

// This file serves a rolling upgrade. While any member runs v0.13.0, the money is in its tables, and a front calls its grains.

const oldKind = "account"

type (
	oldDebit   order
	oldCredit  order
	oldBalance struct{}
	oldState   struct{ Cents, Version int64 }
)

var (
	errConflict = errors.New("the account was changed elsewhere")

	oldTypes  = map[string]any{"debit": oldDebit{}, "credit": oldCredit{}, "balance": oldBalance{}, "state": oldState{}}
	oldErrors = map[string]error{"no-funds": errNoFunds, "id-in-use": errIDInUse, "conflict": errConflict}
)

// oldMembers knows whether the cluster has a member of v0.13.0. It is safe for concurrent use.
type oldMembers struct {
	mu  sync.Mutex
	any bool
	// period ends when any changes.
	period context.Context
	end    context.CancelFunc
}

func newOldMembers() *oldMembers {
	o := new(oldMembers)
	o.period, o.end = context.WithCancel(context.Background())
	return o
}

// observe subscribes to the actor system's events, before the node joins its cluster.
func (o *oldMembers) observe(event any) {
	topology, ok := event.(*cluster.ClusterTopology)
	if !ok {
		return
	}
	present := slices.ContainsFunc(topology.GetMembers(), func(m *cluster.Member) bool { return m.HasKind(oldKind) })
	o.mu.Lock()
	defer o.mu.Unlock()
	if present != o.any {
		o.end()
		o.any = present
		o.period, o.end = context.WithCancel(context.Background())
	}
}

func (o *oldMembers) now() (present bool, period context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.any, o.period
}

func (o *oldMembers) present() bool {
	present, _ := o.now()
	return present
}

// call runs a request on the grains that have the money, and again if that changes meanwhile.
func (o *oldMembers) call(ctx context.Context, node *actors.Node, request func(context.Context, ledger) error) error {
	for {
		var l ledger = wallet{node}
		present, period := o.now()
		if present {
			l = oldWallet{node}
		}
		attempt, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(period, cancel)
		err := request(attempt, l)
		stop()
		cancel()
		if err == nil || period.Err() == nil || ctx.Err() != nil {
			return err
		}
	}
}

// ledger is a wallet or an oldWallet.
type ledger interface {
	transfer(ctx context.Context, o order) error
	balance(ctx context.Context, account string) (cents int64, _ error)
}

type oldWallet struct{ node *actors.Node }

func (w oldWallet) ask(ctx context.Context, account string, request any) (int64, error) {
	state, err := grain.Ask[oldState](ctx, w.node, cluster.GetCluster(w.node.ActorSystem()), account, oldKind, request)
	return state.Cents, err
}

func (w oldWallet) transfer(ctx context.Context, o order) error {
	if _, err := w.ask(ctx, o.From, oldDebit(o)); err != nil {
		return err
	}
	if _, err := w.ask(ctx, o.To, oldCredit(o)); err != nil {
		return errors.Join(errOnItsWay, err)
	}
	return nil
}

func (w oldWallet) balance(ctx context.Context, account string) (int64, error) {
	return w.ask(ctx, account, oldBalance{})
}
