package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"railyard/actors"
	"railyard/actors/durable"
)

// This file takes over the tables of v0.13.0. One transaction freezes them, and each grain then reads its row in its first turn. Nothing
// is copied in bulk, so there is no step that a crash could leave half done.

// freezeTables waits for the open transactions of v0.13.0, and takes its locks in their order. The views make each later statement of
// v0.13.0 fail, and keep it from creating new tables. So a new database gets them too.
const freezeTables = `
CREATE TABLE IF NOT EXISTS transfers (
  id TEXT PRIMARY KEY, payer TEXT NOT NULL, payee TEXT NOT NULL, cents BIGINT NOT NULL, status TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS accounts (id TEXT PRIMARY KEY, cents BIGINT NOT NULL, version BIGINT NOT NULL);
ALTER TABLE transfers RENAME TO old_transfers;
ALTER TABLE accounts RENAME TO old_accounts;
CREATE VIEW transfers AS SELECT 'upgrade this wallet' AS notice;
CREATE VIEW accounts AS SELECT 'upgrade this wallet' AS notice`

// selectDebited uses the index that v0.13.0 has for these.
const selectDebited = `SELECT id, payer, payee, cents FROM old_transfers WHERE status = 'debited' AND id > $1 ORDER BY id LIMIT 500`

var errOldMembers = errors.New("a member still runs v0.13.0")

// oldTables is safe for concurrent use.
type oldTables struct {
	db      *sql.DB
	members *oldMembers

	mu           sync.Mutex
	frozen, used bool
}

// freeze ends the writes of v0.13.0 once its members have left, and reports whether it has made any.
func (o *oldTables) freeze(ctx context.Context) (used bool, _ error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	probe := func() error {
		return o.db.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM old_transfers) OR EXISTS (SELECT 1 FROM old_accounts)`).Scan(&o.used)
	}
	if !o.frozen && probe() != nil {
		if o.members.present() {
			return false, errOldMembers
		}
		failure := o.transact(ctx, freezeTables) // of members that do this together, all but one fail
		if err := probe(); err != nil {
			return false, fmt.Errorf("freezing the tables of v0.13.0: %w", errors.Join(failure, err))
		}
	}
	o.frozen = true
	return o.used, nil
}

func (o *oldTables) transact(ctx context.Context, statements string) error {
	tx, err := o.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, statements); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// scan reads a row of the frozen tables. It leaves the targets alone if there is none.
func (o *oldTables) scan(ctx context.Context, query, id string, targets ...any) error {
	used, err := o.freeze(ctx)
	if used {
		err = o.db.QueryRowContext(ctx, query, id).Scan(targets...)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return durable.Temporary(err)
}

// open gives a new grain its account's balance.
func (o *oldTables) open(ctx context.Context, id string, a *account) error {
	if a.Opened {
		return nil
	}
	a.Opened = true
	return o.scan(ctx, `SELECT cents FROM old_accounts WHERE id = $1`, id, &a.Cents)
}

// adopt gives a new grain its transfer, and sends the credit if that is still due. It reports whether the ID is known.
func (o *oldTables) adopt(t *durable.Turn[transfer]) (known bool, _ error) {
	s := &t.State
	if s.Status != "" {
		return true, nil
	}
	const query = `SELECT id, payer, payee, cents, status FROM old_transfers WHERE id = $1`
	err := o.scan(t.Context(), query, t.Identity, &s.Order.ID, &s.Order.From, &s.Order.To, &s.Order.Cents, &s.Status)
	if s.Status == debited {
		t.Send(accounts, s.Order.To, credit{Order: s.Order})
	}
	return s.Status != "", err
}

type (
	// resumption is the grain that finishes the transfers which v0.13.0 has only debited. It has begun those up to the ID After.
	resumption struct{ After string }
	resume     struct {
		durable.For[resumption, durable.None]
	}
)

var resumptions = durable.Define[resumption]("wallet.resumption")

// resumer adds that grain's handler. Its reminder brings it back while there are old members, and after each page.
func (o *oldTables) resumer() *durable.Kind[resumption] {
	resumptions.Handle(func(t *durable.Turn[resumption], m resume) (durable.None, error) {
		page, err := o.debited(t.Context(), t.State.After)
		if errors.Is(err, errOldMembers) {
			t.Remind("resume", time.Now().Add(time.Second), m)
			return durable.None{}, nil
		}
		for _, next := range page {
			t.Send(transfers, next.ID, begin{Order: next})
			t.State.After = next.ID
		}
		if len(page) > 0 {
			t.Remind("resume", time.Now(), m)
		}
		return durable.None{}, durable.Temporary(err)
	})
	return resumptions
}

func (o *oldTables) debited(ctx context.Context, after string) (page []order, _ error) {
	if used, err := o.freeze(ctx); !used {
		return nil, err
	}
	rows, err := o.db.QueryContext(ctx, selectDebited, after)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var next order
		if err := rows.Scan(&next.ID, &next.From, &next.To, &next.Cents); err != nil {
			return nil, err
		}
		page = append(page, next)
	}
	return page, rows.Err()
}

// migrate returns when the resumption has begun, or ctx ends. Each member calls it.
func migrate(ctx context.Context, node *actors.Node) {
	for {
		_, err := resumptions.Ask(ctx, node, "only", resume{})
		if err == nil || ctx.Err() != nil {
			return
		}
		log.Printf("taking over the tables of v0.13.0: %v", err)
		time.Sleep(time.Second)
	}
}
