//go:build linux

package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// oldFile returns a copy of the file that testdata/write.sh has had v0.13.0 write.
func oldFile(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata")))
	return filepath.Join(dir, "v0.13.0.db")
}

func TestMigrationOnSQLite(t *testing.T) { testMigration(t, oldFile) }

// testMigration takes a function that returns a new database with the fixture.
func testMigration(t *testing.T, fixture func(*testing.T) string) {
	t.Run("members start together", func(t *testing.T) {
		members := trio(t, fixture(t))
		for _, m := range members {
			m.start(t)
		}
		checkFixture(t, members[0], 0)
	})
	t.Run("it is interrupted", func(t *testing.T) {
		const more = 1200 // three pages
		source := fixture(t)
		p, db := lone(t, source), open(t, source)
		execute(t, db, fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
INSERT INTO transfers SELECT 'more-' || i, 'bank', 'frank', 1, 'debited' FROM n;
UPDATE accounts SET cents = cents - %[1]d WHERE id = 'bank'`, more))
		for _, stage := range []string{
			`SELECT count(*) FROM durable_meta`, `SELECT count(*) FROM old_accounts`,
			`SELECT count(*) FROM durable_grains WHERE grain = 'wallet.resumption/only'`,
			`SELECT count(*) FROM durable_grains WHERE grain = 'wallet.account/frank'`,
		} {
			p.start(t)
			require.Eventually(t, func() bool {
				var rows int
				return db.QueryRowContext(t.Context(), stage).Scan(&rows) == nil && rows > 0
			}, patience, time.Millisecond, stage)
			p.kill(t)
		}
		p.start(t)
		checkFixture(t, p, more)
	})
	t.Run("a freeze that fails changes nothing", func(t *testing.T) {
		db := open(t, fixture(t))
		old := &oldTables{db: db, members: newOldMembers()}
		execute(t, db, `CREATE TABLE old_accounts (id TEXT)`)
		_, err := old.freeze(t.Context())
		require.ErrorContains(t, err, "old_accounts")
		execute(t, db, `UPDATE transfers SET cents = cents; DROP TABLE old_accounts`)
		used, err := old.freeze(t.Context())
		require.NoError(t, err)
		require.True(t, used)
		for _, statement := range []string{`UPDATE transfers SET status = 'credited'`, `UPDATE accounts SET cents = 0`} {
			_, err = db.ExecContext(t.Context(), statement)
			require.Error(t, err, statement)
		}
	})
}

// checkFixture expects that many further cents to be on their way to frank.
func checkFixture(t *testing.T, p *process, more int64) {
	want := map[string]int64{bank: -1507 - more, "alice": 650, "bob": 780, "carol": 50, "dave": 20, "erin": 7, "frank": more}
	p.awaitBalances(t, want)
	for known, status := range map[order]int{
		{"funded", bank, "alice", 1000}:  http.StatusOK,
		{"paid", "alice", "bob", 300}:    http.StatusOK,
		{"refused", "bob", "carol", 400}: http.StatusUnprocessableEntity, // although it is covered now
		{"later", bank, "bob", 500}:      http.StatusOK,
		{"own", "alice", "alice", 100}:   http.StatusOK,
		{"open-1", "alice", "carol", 50}: http.StatusOK,
		{"open-2", "bob", "dave", 20}:    http.StatusOK,
	} {
		require.Equal(t, http.StatusConflict, p.settle(order{known.ID, "erin", known.To, known.Cents}), known.ID)
		require.Equal(t, status, p.settle(known), known.ID)
	}
	p.awaitBalances(t, want)
	require.Equal(t, http.StatusUnprocessableEntity, p.settle(order{"new-1", "erin", "alice", 8}))
	require.Equal(t, http.StatusOK, p.settle(order{"new-2", "erin", "alice", 7}))
	want["erin"], want["alice"] = 0, 657
	p.awaitBalances(t, want)
}

func TestAStartReadsOnlyTheDebitedTransfers(t *testing.T) {
	db := open(t, oldFile(t))
	_, err := (&oldTables{db: db, members: newOldMembers()}).freeze(t.Context())
	require.NoError(t, err)
	var number int
	var plan string
	require.NoError(t, db.QueryRowContext(t.Context(), "EXPLAIN QUERY PLAN "+selectDebited, "").Scan(&number, &number, &number, &plan))
	require.Contains(t, plan, "USING INDEX uncredited")
}
