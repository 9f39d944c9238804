package durable

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
)

// In saveRows a conflict is a row that is not returned, and no error, so the other grains commit.
const (
	saveRows = `INSERT INTO durable_grains (grain, created, version, newest, expires, data) VALUES ...
ON CONFLICT (grain) DO UPDATE SET version = excluded.version, newest = excluded.newest, expires = excluded.expires, data = excluded.data
WHERE durable_grains.version = excluded.version - 1 RETURNING grain, version - created`
	saveReceipts = `INSERT INTO durable_receipts (grain, id, born, expires, data) VALUES ...
ON CONFLICT (grain, id) DO UPDATE SET born = excluded.born, expires = excluded.expires, data = excluded.data`
	// SQLite would take the ON for a join's without the WHERE.
	saveWork = `INSERT INTO durable_work (grain, sender, name, kind, shard, due, failing, since, failure, data)
SELECT v.column1, v.column2, v.column3, v.column4, CAST(v.column5 AS INTEGER), LATER(CAST(v.column6 AS BIGINT), coalesce((SELECT p.due
  FROM durable_work p WHERE p.grain = v.column1 AND p.sender = v.column2 AND v.column2 <> '' ORDER BY p.name DESC LIMIT 1), 0)),
  0, 0, '', v.column7 FROM (VALUES ...) AS v WHERE true
ON CONFLICT (grain, sender, name) DO UPDATE SET due = excluded.due, failing = 0, since = 0, failure = '', data = excluded.data`
	removeWork = `DELETE FROM durable_work WHERE (grain, sender, name) IN (SELECT column1, column2, column3 FROM (VALUES ...) AS v)`
	failWork   = `UPDATE durable_work SET due = $1, failing = 1, since = $2, failure = $3 WHERE grain = $4 AND sender = $5 AND name = $6`
	alignWork  = `WITH head AS (SELECT due, failing, since FROM durable_work WHERE grain = $1 AND sender = $2 ORDER BY name LIMIT 1)
UPDATE durable_work SET (due, failing, since) = (SELECT due, failing, since FROM head)
WHERE grain = $1 AND sender = $2 AND due < (SELECT due FROM head)`
)

// errPurged ends a transaction that has inserted a row in place of one that a sweep may have deleted since it was read.
var errPurged = errors.New("rows have been swept")

func (s *sqlTables) commit(ctx context.Context, writes []*write) error {
	writes = slices.Clone(writes)
	slices.SortFunc(writes, func(a, b *write) int { return strings.Compare(a.grain, b.grain) }) // or two members could deadlock
	for {
		err := s.transact(ctx, func(tx *sql.Tx) (err error) {
			if writes, err = s.saveRowsOf(ctx, tx, writes); err != nil {
				return err
			}
			return s.saveRest(ctx, tx, writes)
		})
		if !errors.Is(err, errPurged) {
			return err
		}
	}
}

// saveRowsOf returns the writes that have passed. After errPurged, those are to be tried again.
func (s *sqlTables) saveRowsOf(ctx context.Context, tx *sql.Tx, writes []*write) ([]*write, error) {
	args := make([]any, 0, 6*len(writes))
	for _, w := range writes {
		args = append(args, w.grain, w.row.version, w.row.version, w.row.newest, w.row.expires, string(w.row.data))
	}
	ages, inserted := make(map[string]int64, len(writes)), false
	var grain string
	var age, purged int64
	err := s.inParts(saveRows, 6, args, func(p part) error {
		return s.each(ctx, tx, p.statement, p.args, []any{&grain, &age}, func() { ages[grain], inserted = age, inserted || age == 0 })
	})
	if err == nil && inserted { // a sweep that has made room for an insertion has committed by now
		err = tx.QueryRowContext(ctx, `SELECT purged FROM durable_meta`).Scan(&purged)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(writes, func(w *write) bool {
		age, saved := ages[w.grain]
		if w.passed = saved && (age > 0 || w.row.version-1 == purged); saved && !w.passed {
			err = errPurged
		}
		return !w.passed
	}), err
}

func (s *sqlTables) saveRest(ctx context.Context, tx *sql.Tx, writes []*write) error {
	var receipts, done, added []any
	for _, w := range writes {
		if w.deletedUntil != 0 {
			if err := deleteGrain(ctx, tx, w); err != nil {
				return err
			}
		}
		for _, r := range w.receipts {
			receipts = append(receipts, w.grain, r.id, r.born, r.expires, string(r.data))
		}
		for _, d := range w.done {
			done = append(done, d.grain, d.sender, d.name)
		}
		for _, a := range w.added { // PostgreSQL takes the parameters of a VALUES list for text
			shard := digits(int64(shardOf(a.grain)))
			added = append(added, a.grain, a.sender, a.name, kindOf(a.grain), shard, digits(a.due), string(a.data))
		}
	}
	if err := s.execInParts(ctx, tx, saveReceipts, 5, receipts); err != nil {
		return err
	}
	if err := s.execInParts(ctx, tx, removeWork, 3, done); err != nil {
		return err
	}
	if err := s.execInParts(ctx, tx, s.withLater(saveWork), 7, added); err != nil {
		return err
	}
	for _, w := range writes {
		for _, f := range w.failures {
			if err := saveFailure(ctx, tx, w.grain, f); err != nil {
				return err
			}
		}
	}
	return nil
}

// withLater puts the database's function for the greater of two numbers into a statement.
func (s *sqlTables) withLater(statement string) string {
	if s.isSQLite() {
		return strings.ReplaceAll(statement, "LATER", "max")
	}
	return strings.ReplaceAll(statement, "LATER", "greatest")
}

func deleteGrain(ctx context.Context, tx *sql.Tx, w *write) error {
	if _, err := tx.ExecContext(ctx, `DELETE FROM durable_work WHERE grain = $1 AND sender = ''`, w.grain); err != nil {
		return err
	}
	const expire = `UPDATE durable_receipts SET expires = $1 WHERE grain = $2 AND id >= 'key:' AND (expires = 0 OR expires > $1)`
	_, err := tx.ExecContext(ctx, expire, w.deletedUntil, w.grain)
	return err
}

func saveFailure(ctx context.Context, tx *sql.Tx, grain string, f failure) (err error) {
	if f.text != "" {
		_, err = tx.ExecContext(ctx, failWork, f.due, f.since, f.text, grain, f.sender, f.name)
	}
	if err == nil && f.sender != "" {
		_, err = tx.ExecContext(ctx, alignWork, grain, f.sender)
	}
	return err
}

// exec runs one statement.
func (s *sqlTables) exec(ctx context.Context, statement string, args ...any) error {
	return s.inTurn(ctx, func() error {
		_, err := s.db.ExecContext(ctx, statement, args...)
		return err
	})
}

func (s *sqlTables) postpone(ctx context.Context, grain string, now int64, f failure) error {
	return s.exec(ctx, `UPDATE durable_work SET due = $1, failing = 1, failure = $2, since = CASE WHEN since = 0 THEN $3 ELSE since END
WHERE grain = $4 AND due <= $5`, f.due, f.text, f.since, grain, now)
}

func (s *sqlTables) drop(ctx context.Context, w work) (dropped bool, _ error) {
	const (
		advance = `UPDATE durable_grains SET version = version + 1 WHERE grain = $1 RETURNING version`
		remove  = `DELETE FROM durable_work WHERE grain = $1 AND sender = $2 AND name = $3 AND since = $4 AND (since <> 0 OR due = $5)
RETURNING due`
	)
	err := s.transact(ctx, func(tx *sql.Tx) error {
		hasRow, unused := false, []any{new(int64)}
		if err := s.each(ctx, tx, advance, []any{w.grain}, unused, func() { hasRow = true }); err != nil || !hasRow {
			return cmp.Or(err, errConflict)
		}
		return s.each(ctx, tx, remove, []any{w.grain, w.sender, w.name, w.since, w.due}, unused, func() { dropped = true })
	})
	return dropped && err == nil, err
}

func (s *sqlTables) keep(ctx context.Context, owner string, r receipt) error {
	return s.exec(ctx, strings.Replace(saveReceipts, "...", tuples(5, 5), 1), owner, r.id, r.born, r.expires, string(r.data))
}

// The outer conditions are for a row that another transaction changes meanwhile. Without the "+ 0", PostgreSQL may read all that has
// expired for each page.
const (
	sweepReceipts = `DELETE FROM durable_receipts WHERE expires + 0 BETWEEN 1 AND $1 AND (grain, id) IN
(SELECT grain, id FROM durable_receipts WHERE expires > 0 AND expires <= $1 LIMIT $2) RETURNING born, 0`
	sweepRows = `DELETE FROM durable_grains WHERE expires + 0 BETWEEN 1 AND $1 AND grain IN
(SELECT grain FROM durable_grains g WHERE expires > 0 AND expires <= $1
  AND NOT EXISTS (SELECT 1 FROM durable_work WHERE sender = g.grain AND sender <> '') LIMIT $2) RETURNING newest, version`
	raiseMeta = `UPDATE durable_meta SET floor = LATER(floor, $1), purged = LATER(purged, $2) + $3`
)

func (s *sqlTables) sweep(ctx context.Context, now int64, limit int) (more bool, _ error) {
	for _, statement := range []string{sweepReceipts, sweepRows} {
		err := s.transact(ctx, func(tx *sql.Tx) error {
			var born, version, floor, highest int64
			count := 0
			err := s.each(ctx, tx, statement, []any{now, limit}, []any{&born, &version}, func() {
				count, floor, highest = count+1, max(floor, born), max(highest, version)
			})
			if more = more || count == limit; err == nil && count > 0 {
				_, err = tx.ExecContext(ctx, s.withLater(raiseMeta), floor, highest, min(highest, 1))
			}
			return err
		})
		if err != nil {
			return false, err
		}
	}
	return more, nil
}
