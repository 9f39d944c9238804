package durable

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// The first two join durable_meta so that one snapshot has both.
const (
	selectRows = `SELECT m.format, m.purged, m.floor, g.grain, g.version, g.newest, g.expires, DATA
FROM durable_meta m LEFT JOIN durable_grains g ON g.grain IN (...)`
	selectReceipts = `SELECT m.floor, r.grain, r.id, r.born, r.expires, r.data FROM (VALUES ...) AS v
CROSS JOIN durable_meta m LEFT JOIN durable_receipts r ON r.grain = v.column1 AND r.id = v.column2`
	selectWork = `SELECT w.grain, w.sender, w.name, w.due, w.since, w.failure, w.data, CASE WHEN w.sender = '' THEN '' ELSE
  coalesce((SELECT max(p.name) FROM durable_work p WHERE p.grain = w.grain AND p.sender = w.sender AND p.name < w.name), '') END
FROM (SELECT * FROM durable_work WHERE grain IN (...) AND due <= %d ORDER BY due, name LIMIT %d) AS w ORDER BY w.due, w.name`
)

// byGrain has the queries that want one thing. A member can have two activations of a grain.
type byGrain map[string][]*query

func those(queries []*query, want func(*query) bool) (found byGrain, grains []any) {
	for _, q := range queries {
		if !want(q) {
			continue
		}
		if found == nil {
			found = make(byGrain)
		}
		if found[q.grain] == nil {
			grains = append(grains, q.grain)
		}
		found[q.grain] = append(found[q.grain], q)
	}
	return found, grains
}

func (s *sqlTables) read(ctx context.Context, queries []*query) error {
	return s.inTurn(ctx, func() error {
		for _, step := range []func(context.Context, []*query) error{s.readRows, s.readReceipts, s.readWork, s.readUndelivered} {
			if err := step(ctx, queries); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *sqlTables) readRows(ctx context.Context, queries []*query) error {
	for _, withData := range []bool{true, false} {
		asking, grains := those(queries, func(q *query) bool { return q.wantsRow && q.wantsData == withData })
		column := "''"
		if withData {
			column = "g.data"
		}
		err := s.inParts(strings.Replace(selectRows, "DATA", column, 1), 1, grains, func(p part) error {
			return s.readSomeRows(ctx, p, asking)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *sqlTables) readSomeRows(ctx context.Context, p part, asking byGrain) error {
	var (
		stored                   int
		missing                  row
		grain                    sql.NullString
		version, newest, expires sql.NullInt64
		data                     []byte
	)
	found := make(map[string]row, len(p.values))
	targets := []any{&stored, &missing.version, &missing.newest, &grain, &version, &newest, &expires, &data}
	if err := s.each(ctx, s.db, p.statement, p.args, targets, func() {
		found[grain.String] = row{version.Int64, newest.Int64, expires.Int64, data}
	}); err != nil {
		return err
	}
	for _, name := range p.values {
		r, exists := found[name.(string)]
		if !exists {
			r = missing
		}
		for _, q := range asking[name.(string)] {
			q.row = r
		}
	}
	return checkFormat(stored)
}

func (s *sqlTables) readReceipts(ctx context.Context, queries []*query) error {
	asking, _ := those(queries, func(q *query) bool { return len(q.ids) > 0 })
	var args []any
	for _, q := range queries {
		for _, id := range q.ids {
			args = append(args, q.grain, id)
		}
	}
	var (
		floor, highest int64
		grain, id      sql.NullString
		born, expires  sql.NullInt64
		data           []byte
	)
	err := s.inParts(selectReceipts, 2, args, func(p part) error {
		return s.each(ctx, s.db, p.statement, p.args, []any{&floor, &grain, &id, &born, &expires, &data}, func() {
			highest = max(highest, floor)
			for _, q := range asking[grain.String] {
				if q.receipts == nil {
					q.receipts = make(map[string]receipt)
				}
				q.receipts[id.String] = receipt{id.String, born.Int64, expires.Int64, data}
			}
		})
	})
	for _, q := range queries {
		q.floor = highest
	}
	return err
}

func (s *sqlTables) readWork(ctx context.Context, queries []*query) error {
	asking, grains := those(queries, func(q *query) bool { return q.workBy != 0 })
	var by int64
	for _, q := range queries {
		by = max(by, q.workBy)
	}
	return s.inParts(selectWork, 1, grains, func(p part) error {
		statement := strings.Replace(p.statement, "%d", fmt.Sprint("$", len(p.args)+1), 1)
		var w work
		count, targets := 0, []any{&w.grain, &w.sender, &w.name, &w.due, &w.since, &w.failure, &w.data, &w.previous}
		err := s.each(ctx, s.db, fmt.Sprintf(statement, maxWork), append(slices.Clip(p.args), by), targets, func() {
			count++
			for _, q := range asking[w.grain] {
				if w.due <= q.workBy {
					q.work = append(q.work, w)
				}
			}
		})
		for _, grain := range p.values {
			for _, q := range asking[grain.(string)] {
				q.moreWork = count == maxWork
			}
		}
		return err
	})
}

func (s *sqlTables) readUndelivered(ctx context.Context, queries []*query) error {
	for _, q := range queries {
		if !q.wantsUndelivered {
			continue
		}
		const count = `SELECT count(*) FROM (SELECT 1 FROM durable_work WHERE sender = $1 AND sender <> '' LIMIT $2) AS w`
		if err := s.db.QueryRowContext(ctx, count, q.grain, maxUndelivered).Scan(&q.undelivered); err != nil {
			return err
		}
	}
	return nil
}

func (s *sqlTables) due(ctx context.Context, kinds []string, shard int, failing bool, now int64, limit int) (grains []string, _ error) {
	args := make([]any, 0, len(kinds)+4)
	for _, kind := range kinds {
		args = append(args, kind)
	}
	n := len(kinds)
	statement := fmt.Sprintf(`SELECT grain FROM durable_work WHERE kind IN (%s) AND failing = $%d AND shard = $%d AND due <= $%d
GROUP BY grain || '', grain ORDER BY min(due) LIMIT $%d`, tuples(n, 1), n+1, n+2, n+3, n+4) // or SQLite would scan the index by grain
	class := 0
	if failing {
		class = 1
	}
	var grain string
	err := s.inTurn(ctx, func() error {
		return s.each(ctx, s.db, statement, append(args, class, shard, now, limit), []any{&grain}, func() {
			grains = append(grains, grain)
		})
	})
	return grains, err
}

func (s *sqlTables) kinds(ctx context.Context) (kinds []string, _ error) {
	err := s.inTurn(ctx, func() error {
		for last := ""; ; kinds = append(kinds, last) { // DISTINCT would read all work
			err := s.db.QueryRowContext(ctx, `SELECT coalesce(min(kind), '') FROM durable_work WHERE kind > $1`, last).Scan(&last)
			if err != nil || last == "" {
				return err
			}
		}
	})
	return kinds, err
}

func (s *sqlTables) troubled(ctx context.Context, kind string, overdue int64, limit int) (list []work, _ error) {
	const columns = `SELECT grain, sender, name, due, since, failure, substr(data, 1, 80) FROM durable_work WHERE kind = $1 AND `
	var w work
	targets := []any{&w.grain, &w.sender, &w.name, &w.due, &w.since, &w.failure, &w.data}
	add := func(condition string, args ...any) error {
		args = append([]any{kind, limit - len(list), overdue}, args...)
		return s.each(ctx, s.db, columns+condition+` LIMIT $2`, args, targets, func() { list = append(list, w) })
	}
	err := s.inTurn(ctx, func() error {
		err := add(`failing = 1 AND (failure <> '' OR due <= $3) ORDER BY shard, due`)
		for shard := 0; overdue != 0 && shard < shards && err == nil; shard++ { // so the index skips the reminders that are not due
			err = add(`failing = 0 AND due <= $3 AND shard = $4 ORDER BY due`, shard)
		}
		return err
	})
	return list, err
}
