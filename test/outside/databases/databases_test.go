//go:build linux

// Package databases tests package durable on SQLite, and on a PostgreSQL server that it starts on loopback.
package databases

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite"

	"railyard/actors/durable"
	"railyard/internal/support/postgres"
	"railyard/test/nodes/rules"
)

// source names an empty database.
type source struct{ driver, name string }

// onEach runs a test on each kind of database. empty makes a new one, also inside synctest.
func onEach(t *testing.T, test func(t *testing.T, empty func(*testing.T) source)) {
	t.Run("SQLite", func(t *testing.T) {
		test(t, func(t *testing.T) source {
			return source{"sqlite", filepath.Join(t.TempDir(), "test.db") + "?_pragma=journal_mode(WAL)"}
		})
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		server, err := postgres.New()
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, server.Close()) })
		var count atomic.Int64
		test(t, func(t *testing.T) source {
			name := fmt.Sprint("test", count.Add(1))
			_, err := source{"pgx", server.URL("postgres")}.open(t).ExecContext(t.Context(), "CREATE DATABASE "+name)
			require.NoError(t, err)
			return source{"pgx", server.URL(name)}
		})
	})
}

func (s source) open(t *testing.T) *sql.DB {
	db, err := sql.Open(s.driver, s.name)
	require.NoError(t, err)
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func storeIn(t *testing.T, db *sql.DB) *durable.Store {
	store, err := durable.SQL(t.Context(), db)
	require.NoError(t, err)
	return store
}

func TestRules(t *testing.T) {
	onEach(t, func(t *testing.T, empty func(*testing.T) source) {
		seen := &statements{args: make(map[string][]any)}
		defer t.Run("no statement scans a table", func(t *testing.T) { seen.requireNoScans(t, empty(t)) })
		rules.Run(t, func(t *testing.T) (*durable.Store, func() int) {
			db := seen.open(t, empty(t))
			return storeIn(t, db), func() (rows int) {
				const count = `SELECT (SELECT count(*) FROM durable_grains) + (SELECT count(*) FROM durable_work) +
  (SELECT count(*) FROM durable_receipts WHERE grain <> '/members')`
				require.NoError(t, db.QueryRowContext(t.Context(), count).Scan(&rows))
				return rows
			}
		})
	})
}
