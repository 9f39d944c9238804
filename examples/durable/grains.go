package main

import (
	"context"
	"os"

	"railyard/actors/durable"
)

type (
	account struct{ Cents int }
	ledger  struct{ Entries int }

	deposit struct {
		durable.For[account, receipt]
		Cents int
	}
	// receipt has the new balance, and names the process that has run the deposit, so that the demo can kill it.
	receipt struct{ Balance, Process int }
	entry   struct {
		durable.For[ledger, durable.None]
	}
	audit struct{ durable.For[ledger, ledger] }
)

var (
	accounts = durable.Define[account]("account")
	ledgers  = durable.Define[ledger]("ledger")
)

func init() {
	// The new state, the message to the ledger and the reply commit together.
	accounts.Handle(func(t *durable.Turn[account], m deposit) (receipt, error) {
		t.State.Cents += m.Cents
		t.Send(ledgers, "main", entry{})
		return receipt{Balance: t.State.Cents, Process: os.Getpid()}, nil
	})
	ledgers.Handle(func(t *durable.Turn[ledger], _ entry) (durable.None, error) {
		t.State.Entries++
		return durable.None{}, nil
	})
	ledgers.View(func(_ context.Context, l ledger, _ audit) (ledger, error) { return l, nil })
}
