package durable

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"strings"
)

// This file has what the statements of sql_read.go and sql_write.go share. SQLite and PostgreSQL get the same ones, but for arrays.

const (
	// rowsAtOnce bounds the parameters of a statement, and the number of different statements that a driver caches.
	rowsAtOnce = 32
	// fewRows is up to how many rows PostgreSQL gets no arrays. It would plan each statement with short ones anew.
	fewRows = 4
)

// sqlTables implements tables.
type sqlTables struct {
	db *sql.DB
	// turn is nil for PostgreSQL. An operation on SQLite holds it, or this process's connections would find the file locked.
	turn chan struct{}
	// prepared has the statements that SQLite need not parse again, and unprepared those to be added. Owner: who holds turn.
	prepared   map[string]*sql.Stmt
	unprepared []string
}

// runner is a database or a transaction.
type runner interface {
	QueryContext(ctx context.Context, statement string, args ...any) (*sql.Rows, error)
	ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error)
}

func (s *sqlTables) isSQLite() bool { return s.turn != nil }

// inTurn runs an operation.
func (s *sqlTables) inTurn(ctx context.Context, operation func() error) error {
	if s.isSQLite() {
		select {
		case s.turn <- struct{}{}:
			defer func() { <-s.turn }()
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := s.prepare(ctx); err != nil {
			return err
		}
	}
	return operation()
}

// prepare runs between operations, since a transaction may hold the only connection.
func (s *sqlTables) prepare(ctx context.Context) error {
	statements := s.unprepared
	s.unprepared = nil
	for _, statement := range statements {
		prepared, err := s.db.PrepareContext(ctx, statement)
		if err != nil {
			return err
		}
		s.prepared[statement] = prepared
	}
	return nil
}

// preparedFor returns nil for a new statement, and for PostgreSQL, whose driver has a cache.
func (s *sqlTables) preparedFor(ctx context.Context, r runner, statement string) *sql.Stmt {
	prepared := s.prepared[statement]
	if prepared == nil && s.isSQLite() && !slices.Contains(s.unprepared, statement) {
		s.unprepared = append(s.unprepared, statement)
	}
	if tx, ok := r.(*sql.Tx); ok && prepared != nil {
		return tx.StmtContext(ctx, prepared)
	}
	return prepared
}

func (s *sqlTables) query(ctx context.Context, r runner, statement string, args []any) (*sql.Rows, error) {
	if prepared := s.preparedFor(ctx, r, statement); prepared != nil {
		return prepared.QueryContext(ctx, args...)
	}
	return r.QueryContext(ctx, statement, args...)
}

// transact runs a transaction in which each statement sees all earlier commits.
func (s *sqlTables) transact(ctx context.Context, body func(*sql.Tx) error) error {
	options := &sql.TxOptions{Isolation: sql.LevelReadCommitted}
	if s.isSQLite() {
		options = nil
	}
	return s.inTurn(ctx, func() error {
		tx, err := s.db.BeginTx(ctx, options)
		if err != nil {
			return err
		}
		defer func() { _ = tx.Rollback() }() // it does nothing after Commit
		if err := body(tx); err != nil {
			return err
		}
		return tx.Commit()
	})
}

// each runs a statement, and calls found after it has scanned a row into the targets.
func (s *sqlTables) each(ctx context.Context, r runner, statement string, args, targets []any, found func()) error {
	rows, err := s.query(ctx, r, statement, args)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		found()
	}
	return rows.Err()
}

// part is a statement for some rows. Their values are its args too, unless those are arrays.
type part struct {
	statement    string
	values, args []any
}

// inParts runs a statement for some rows at a time. A row has that many of the values, and the statement has "VALUES ..." or "IN (...)" in
// their place.
func (s *sqlTables) inParts(statement string, width int, values []any, run func(part) error) error {
	if !s.isSQLite() && len(values) > width*fewRows {
		return run(withArrays(statement, width, values))
	}
	for some := range slices.Chunk(values, width*rowsAtOnce) {
		if err := run(part{strings.Replace(statement, "...", tuples(len(some), width), 1), some, some}); err != nil {
			return err
		}
	}
	return nil
}

var inArray = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// withArrays gives PostgreSQL an array for each column, so any number of rows takes one round trip and one cached plan. A value is a
// string or an int64. The arrays are text, which every driver takes.
func withArrays(statement string, width int, values []any) part {
	args, arrays, names := make([]any, width), make([]string, width), make([]string, width)
	for column := range width {
		text, kind := []byte{'{'}, "text"
		for i := column; i < len(values); i += width {
			if number, ok := values[i].(int64); ok {
				text, kind = append(strconv.AppendInt(text, number, 10), ','), "bigint"
			} else {
				text = append(append(append(text, '"'), inArray.Replace(values[i].(string))...), '"', ',')
			}
		}
		text[len(text)-1] = '}'
		n := strconv.Itoa(column + 1)
		args[column], arrays[column], names[column] = string(text), "$"+n+"::"+kind+"[]", "column"+n
	}
	if width == 1 {
		return part{strings.Replace(statement, "IN (...)", "= ANY ("+arrays[0]+")", 1), values, args}
	}
	rows := "SELECT * FROM unnest(" + strings.Join(arrays, ", ") + ") AS u (" + strings.Join(names, ", ") + ")"
	return part{strings.Replace(statement, "VALUES ...", rows, 1), values, args}
}

// tuples returns "($1,$2),($3,$4)" for 4 and 2, and "$1,$2" for 2 and 1.
func tuples(count, width int) string {
	var text []byte
	for i := range count {
		if i > 0 {
			text = append(text, ',')
		}
		if width > 1 && i%width == 0 {
			text = append(text, '(')
		}
		text = strconv.AppendInt(append(text, '$'), int64(i+1), 10)
		if width > 1 && (i+1)%width == 0 {
			text = append(text, ')')
		}
	}
	return string(text)
}

func (s *sqlTables) execInParts(ctx context.Context, r runner, statement string, width int, values []any) error {
	return s.inParts(statement, width, values, func(p part) (err error) {
		if prepared := s.preparedFor(ctx, r, p.statement); prepared != nil {
			_, err = prepared.ExecContext(ctx, p.args...)
		} else {
			_, err = r.ExecContext(ctx, p.statement, p.args...)
		}
		return err
	})
}

func digits(n int64) string { return strconv.FormatInt(n, 10) }
