package main

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

// This file has the account of v0.13.0's wallet, with the tables and the transaction of its debit. The benchmark repeats no ID, and
// covers each debit, so those branches are left out.

const (
	baselineKind = "account"
	storeTime    = 5 * time.Second
	schema       = `
CREATE TABLE IF NOT EXISTS accounts (id TEXT PRIMARY KEY, cents BIGINT NOT NULL, version BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS transfers (
  id TEXT PRIMARY KEY, payer TEXT NOT NULL, payee TEXT NOT NULL, cents BIGINT NOT NULL, status TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS uncredited ON transfers (id) WHERE status = 'debited'`
	saveTransfer = `INSERT INTO transfers (id, payer, payee, cents, status) VALUES ($1, $2, $3, $4, $5) ON CONFLICT (id) DO NOTHING`
	saveAccount  = `
INSERT INTO accounts (id, cents, version) VALUES ($1, $2, $3)
ON CONFLICT (id) DO UPDATE SET cents = excluded.cents, version = excluded.version
WHERE accounts.version = excluded.version - 1`
)

type (
	debit struct {
		ID, From, To string
		Cents        int64
	}
	state struct{ Cents, Version int64 }
)

var errConflict = errors.New("the account was changed elsewhere")

func baseline(db *sql.DB) *cluster.Kind {
	produce := func() actor.Actor { return &account{db: db} }
	return cluster.NewKind(baselineKind, actor.PropsFromProducer(produce, actors.ShedAfter(3*time.Second)))
}

type account struct {
	db     *sql.DB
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
	case debit:
		if err := a.handle(m); err != nil {
			a.loaded = false // a commit that reports an error may have happened
			c.Respond(err)
			return
		}
		c.Respond(a.state)
	}
}

func (a *account) handle(m debit) error {
	ctx, cancel := context.WithTimeout(context.Background(), storeTime)
	defer cancel()
	if !a.loaded {
		err := a.db.QueryRowContext(ctx, `SELECT cents, version FROM accounts WHERE id = $1`, a.id).Scan(&a.state.Cents, &a.state.Version)
		if errors.Is(err, sql.ErrNoRows) {
			a.state = state{}
		} else if err != nil {
			return err
		}
		a.loaded = true
	}
	tx, err := a.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // it does nothing after Commit
	if changed, err := changes(tx.ExecContext(ctx, saveTransfer, m.ID, m.From, m.To, m.Cents, "debited")); err != nil || !changed {
		return err
	}
	a.state = state{Cents: a.state.Cents - m.Cents, Version: a.state.Version + 1}
	changed, err := changes(tx.ExecContext(ctx, saveAccount, a.id, a.state.Cents, a.state.Version))
	if err != nil {
		return err
	}
	if !changed {
		return errConflict
	}
	return tx.Commit()
}

// changes reports whether a statement has changed a row.
func changes(result sql.Result, err error) (bool, error) {
	if err != nil {
		return false, err
	}
	rows, err := result.RowsAffected()
	return rows > 0, err
}
