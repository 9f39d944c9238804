package main

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

const (
	accountKind = "account"
	// bank is the account that money comes from. It may be overdrawn.
	bank = "bank"
	// shedTime is how long a call may wait for a busy account before it is refused.
	shedTime = callTime / 4
)

// transfer moves money in two steps: a debit at the payer's grain, and a credit at the payee's. Its ID makes both safe to repeat.
type transfer struct {
	ID, From, To string
	Cents        int64
}

// An account answers each of these requests with its state.
type (
	debit   transfer
	credit  transfer
	balance struct{}
)

type state struct{ Cents, Version int64 }

var (
	errNoFunds  = errors.New("insufficient funds")
	errIDInUse  = errors.New("another transfer has this ID")
	errConflict = errors.New("the account was changed elsewhere")

	messageTypes = map[string]any{"debit": debit{}, "credit": credit{}, "balance": balance{}, "state": state{}}
	replyErrors  = map[string]error{"no-funds": errNoFunds, "id-in-use": errIDInUse, "conflict": errConflict}
)

func accounts(db store) *cluster.Kind {
	produce := func() actor.Actor { return &account{store: db} }
	return cluster.NewKind(accountKind, actor.PropsFromProducer(produce, actors.ShedAfter(shedTime)))
}

// account is a grain. It replies only after the store has committed.
type account struct {
	store  store
	id     string
	state  state
	loaded bool
}

func (a *account) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		a.id = m.Identity.Identity
		c.SetReceiveTimeout(time.Minute)
	case *actor.ReceiveTimeout:
		c.Poison(c.Self())
	case debit, credit, balance:
		if err := a.handle(m); err != nil {
			a.loaded = false // a commit that reports an error may have happened
			c.Respond(err)
			return
		}
		c.Respond(a.state)
	}
}

func (a *account) handle(request any) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), storeTime)
	defer cancel()
	if !a.loaded {
		if a.state, err = a.store.load(ctx, a.id); err != nil {
			return err
		}
		a.loaded = true
	}
	switch m := request.(type) {
	case debit:
		covered := a.id == bank || a.state.Cents >= m.Cents
		a.state, err = a.store.debit(ctx, transfer(m), a.state, covered)
	case credit:
		a.state, err = a.store.credit(ctx, transfer(m), a.state)
	}
	return err
}
