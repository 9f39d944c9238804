package main

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"strings"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "modernc.org/sqlite"             // the driver "sqlite", which needs no C compiler
)

// storeTime limits the database's work for one request.
const storeTime = 5 * time.Second

// A transfer's status is refused, or debited and later credited. The balances and the debited transfers always add up to zero.
const schema = `
CREATE TABLE IF NOT EXISTS accounts (id TEXT PRIMARY KEY, cents BIGINT NOT NULL, version BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS transfers (
  id TEXT PRIMARY KEY, payer TEXT NOT NULL, payee TEXT NOT NULL, cents BIGINT NOT NULL, status TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS uncredited ON transfers (id) WHERE status = 'debited'`

// saveAccount creates a row or writes its next version. It changes no row for an outdated activation.
const saveAccount = `
INSERT INTO accounts (id, cents, version) VALUES ($1, $2, $3)
ON CONFLICT (id) DO UPDATE SET cents = excluded.cents, version = excluded.version
WHERE accounts.version = excluded.version - 1
`

// store runs the same SQL on PostgreSQL and SQLite.
type store struct{ *sql.DB }

// openStore opens a PostgreSQL URL or an SQLite file, and creates the tables.
func openStore(ctx context.Context, source string) (store, error) {
	driver, connections := "pgx", 16
	if !strings.HasPrefix(source, "postgres://") && !strings.HasPrefix(source, "postgresql://") {
		if strings.ContainsAny(source, "?=") || strings.Contains(source, "://") {
			return store{}, errors.New("it is neither a postgres:// URL nor a plain file name")
		}
		if err := createPrivate(source); err != nil {
			return store{}, err
		}
		driver, connections = "sqlite", 1 // SQLite has one writer at a time
		source += "?_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_txlock=immediate"
	}
	db, err := sql.Open(driver, source)
	if err != nil {
		return store{}, err
	}
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	ctx, cancel := context.WithTimeout(ctx, 2*storeTime)
	defer cancel()
	if _, err = db.ExecContext(ctx, schema); err != nil {
		_, err = db.ExecContext(ctx, schema) // of members that create the tables at the same time, all but one fail
	}
	if err != nil {
		return store{}, errors.Join(err, db.Close())
	}
	return store{db}, nil
}

// createPrivate creates a file that other users cannot read, unless it exists. SQLite gives its journal the same mode.
func createPrivate(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) { // closing it again would drop the locks that this process holds on it
		return nil
	}
	if err != nil {
		return err
	}
	return file.Close()
}

// load returns the zero state for a new account.
func (s store) load(ctx context.Context, id string) (state, error) {
	var found state
	err := s.QueryRowContext(ctx, `SELECT cents, version FROM accounts WHERE id = $1`, id).Scan(&found.Cents, &found.Version)
	if errors.Is(err, sql.ErrNoRows) {
		return state{}, nil
	}
	return found, err
}

// debit records a transfer, and takes its money from the payer if it is covered. It records a refusal too, so that a late copy of the
// request cannot succeed. For a known ID it changes nothing, and returns the first outcome.
func (s store) debit(ctx context.Context, t transfer, payer state, covered bool) (state, error) {
	status, cents := "refused", int64(0)
	if covered {
		status, cents = "debited", -t.Cents
	}
	next, err := s.book(ctx, t.From, payer, cents,
		`INSERT INTO transfers (id, payer, payee, cents, status) VALUES ($1, $2, $3, $4, $5) ON CONFLICT (id) DO NOTHING`,
		t.ID, t.From, t.To, t.Cents, status)
	if err != nil {
		return payer, err
	}
	first := t
	if next == payer { // the ID is known
		row := s.QueryRowContext(ctx, `SELECT payer, payee, cents, status FROM transfers WHERE id = $1`, t.ID)
		err = row.Scan(&first.From, &first.To, &first.Cents, &status)
	}
	switch {
	case err != nil:
		return next, err
	case first != t:
		return next, errIDInUse
	case status == "refused":
		return next, errNoFunds
	}
	return next, nil
}

// credit gives a debited transfer's money to the payee, once.
func (s store) credit(ctx context.Context, t transfer, payee state) (state, error) {
	return s.book(ctx, t.To, payee, t.Cents, `UPDATE transfers SET status = 'credited' WHERE id = $1 AND status = 'debited'`, t.ID)
}

// book runs a statement and, if that changes a row, adds cents to an account in the same transaction. It returns the account's state.
func (s store) book(ctx context.Context, id string, old state, cents int64, statement string, args ...any) (state, error) {
	tx, err := s.BeginTx(ctx, nil)
	if err != nil {
		return old, err
	}
	defer func() { _ = tx.Rollback() }() // it does nothing after Commit
	if changed, err := changes(tx.ExecContext(ctx, statement, args...)); err != nil || !changed {
		return old, err
	}
	next := state{Cents: old.Cents + cents, Version: old.Version + 1}
	changed, err := changes(tx.ExecContext(ctx, saveAccount, id, next.Cents, next.Version))
	if err != nil {
		return old, err
	}
	if !changed {
		return old, errConflict
	}
	return next, tx.Commit()
}

// changes reports whether a statement has changed a row.
func changes(result sql.Result, err error) (bool, error) {
	if err != nil {
		return false, err
	}
	rows, err := result.RowsAffected()
	return rows > 0, err
}

// uncredited returns some of the transfers whose money is on its way.
func (s store) uncredited(ctx context.Context) ([]transfer, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	rows, err := s.QueryContext(ctx, `SELECT id, payer, payee, cents FROM transfers WHERE status = 'debited' LIMIT 500`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var open []transfer
	for rows.Next() {
		var t transfer
		if err := rows.Scan(&t.ID, &t.From, &t.To, &t.Cents); err != nil {
			return nil, err
		}
		open = append(open, t)
	}
	return open, rows.Err()
}
