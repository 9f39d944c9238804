package main

import (
	"context"

	"railyard/actors/durable"
)

// bank is the account that money comes from. It may be overdrawn.
const bank = "bank"

// A transfer is pending, and then refused, or debited and later credited. The balances and the money on its way add up to zero.
const pending, refused, debited, credited = "pending", "refused", "debited", "credited"

// The names of these types' fields, and those of the messages, are stored.
type (
	order struct {
		ID, From, To string
		Cents        int64
	}
	// transfer is the grain of an ID. So each ID has one order and one outcome, whoever pays.
	transfer struct {
		Order  order
		Status string
	}
	account struct {
		Cents  int64
		Opened bool // Cents includes what v0.13.0 has stored
	}

	// begin starts a transfer, unless its ID is known.
	begin struct {
		durable.For[transfer, transfer]
		Order order
	}
	debit struct {
		durable.For[account, durable.None]
		Order order
	}
	credit   debit
	progress struct {
		durable.For[transfer, durable.None]
		Status string
	}
	inquire struct {
		durable.For[transfer, transfer]
	}
	balance struct {
		durable.For[account, account]
		Account string
	}
)

var (
	transfers = durable.Define[transfer]("wallet.transfer")
	accounts  = durable.Define[account]("wallet.account")
)

// kinds adds the handlers. Call it once. A handler that returns an error has changed and sent nothing.
func kinds(old *oldTables) durable.Kinds {
	transfers.Handle(func(t *durable.Turn[transfer], m begin) (transfer, error) {
		known, err := old.adopt(t)
		if !known {
			t.State = transfer{m.Order, pending}
			t.Send(accounts, m.Order.From, debit{Order: m.Order})
		}
		return t.State, err
	})
	accounts.Handle(func(t *durable.Turn[account], m debit) (durable.None, error) {
		err := old.open(t.Context(), t.Identity, &t.State)
		status := refused
		if t.Identity == bank || t.State.Cents >= m.Order.Cents {
			status = debited
			t.State.Cents -= m.Order.Cents
			t.Send(accounts, m.Order.To, credit(m))
		}
		t.Send(transfers, m.Order.ID, progress{Status: status})
		return durable.None{}, err
	})
	accounts.Handle(func(t *durable.Turn[account], m credit) (durable.None, error) {
		err := old.open(t.Context(), t.Identity, &t.State)
		t.State.Cents += m.Order.Cents
		t.Send(transfers, m.Order.ID, progress{Status: credited})
		return durable.None{}, err
	})
	transfers.Handle(func(t *durable.Turn[transfer], m progress) (durable.None, error) {
		if t.State.Status != credited { // the payee's message can overtake the payer's
			t.State.Status = m.Status
		}
		return durable.None{}, nil
	})
	transfers.View(func(_ context.Context, t transfer, _ inquire) (transfer, error) { return t, nil })
	accounts.View(func(ctx context.Context, a account, m balance) (account, error) {
		err := old.open(ctx, m.Account, &a)
		return a, err
	})
	return durable.Kinds{transfers, accounts, old.resumer()}
}
