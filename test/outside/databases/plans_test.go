//go:build linux

package databases

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/test/outside/databases/bulk"
)

// statements has each statement that has been run, with its last arguments.
type statements struct {
	mu   sync.Mutex
	args map[string][]any
}

func (s *statements) add(statement string, named []driver.NamedValue) {
	var args []any
	for _, arg := range named {
		args = append(args, arg.Value)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.args[statement] = args
}

// recorder is a driver.Connector.
type recorder struct {
	*statements
	driver driver.Driver
	name   string
}

func (r recorder) Driver() driver.Driver { return r.driver }

func (r recorder) Connect(context.Context) (driver.Conn, error) {
	c, err := r.driver.Open(r.name)
	if err != nil {
		return nil, err
	}
	return recording{c.(connection), r.statements}, nil
}

type connection interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
}

type recording struct {
	connection
	*statements
}

func (r recording) ExecContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	r.add(statement, args)
	return r.connection.ExecContext(ctx, statement, args)
}

func (r recording) QueryContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Rows, error) {
	r.add(statement, args)
	return r.connection.QueryContext(ctx, statement, args)
}

// open returns a database that records its statements.
func (s *statements) open(t *testing.T, from source) *sql.DB {
	db := sql.OpenDB(recorder{s, from.open(t).Driver(), from.name})
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

var (
	onLargeTable = regexp.MustCompile(`(?s)^(SELECT|INSERT|UPDATE|DELETE|WITH).*durable_(grains|receipts|work)`)
	// scan finds a step that reads a whole table or index. In SQLite's plans, the letters are the aliases of those tables.
	scan = regexp.MustCompile(`Seq Scan on durable_(grains|receipts|work)|(?m)^SCAN (durable_(grains|receipts|work)|[grp])\b|AUTOMATIC`)
)

// requireNoScans explains the statements on a large store.
func (s *statements) requireNoScans(t *testing.T, large source) {
	db := large.open(t)
	db.SetMaxOpenConns(1)
	storeIn(t, db)
	require.NoError(t, bulk.Fill(db, "counter", 100_000))
	require.NoError(t, bulk.Remind(db, "counter", "more", 90_000, func(i int) (int, int64) { return i, int64(1<<50 + i) }))
	if large.driver == "pgx" {
		lines(t, db, "ANALYZE")
		lines(t, db, "SET random_page_cost = 1") // or at this size a scan rightly wins for the largest groups
	}
	maps.DeleteFunc(s.args, func(statement string, args []any) bool { return len(args) == 0 || !onLargeTable.MatchString(statement) })
	require.NotEmpty(t, s.args)
	for _, statement := range slices.Sorted(maps.Keys(s.args)) {
		plan := explain(t, db, large.driver, statement, s.args[statement])
		assert.Empty(t, scan.FindString(plan), "%s\n%s", statement, plan)
	}
}

// explain returns a statement's plan. PostgreSQL has one for these arguments, and one that it may cache for any.
func explain(t *testing.T, db *sql.DB, driver, statement string, args []any) string {
	if driver == "sqlite" {
		return lines(t, db, "EXPLAIN QUERY PLAN "+statement, args...)
	}
	_, err := db.ExecContext(t.Context(), "PREPARE any_arguments AS "+statement)
	require.NoError(t, err)
	lines(t, db, "SET plan_cache_mode = force_generic_plan")
	generic := lines(t, db, fmt.Sprintf("EXPLAIN EXECUTE any_arguments(NULL%s)", strings.Repeat(", NULL", len(args)-1)))
	_, err = db.ExecContext(t.Context(), "RESET plan_cache_mode; DEALLOCATE any_arguments")
	require.NoError(t, err)
	return lines(t, db, "EXPLAIN "+statement, args...) + generic
}

// lines returns the last column of a statement's rows.
func lines(t *testing.T, db *sql.DB, statement string, args ...any) (text string) {
	rows, err := db.QueryContext(t.Context(), statement, args...)
	require.NoError(t, err, statement)
	defer rows.Close()
	columns, err := rows.Columns()
	require.NoError(t, err)
	var last string
	for rows.Next() {
		require.NoError(t, rows.Scan(slices.Repeat([]any{&last}, len(columns))...))
		text += last + "\n"
	}
	require.NoError(t, rows.Err())
	return text
}
