//go:build linux

package databases

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
	"railyard/internal/support/postgres"
)

func TestMembersThatStartTogetherCreateTheTables(t *testing.T) {
	onEach(t, func(t *testing.T, empty func(*testing.T) source) {
		s := empty(t)
		var members sync.WaitGroup
		for range 8 {
			db := s.open(t)
			members.Go(func() {
				_, err := durable.SQL(t.Context(), db)
				assert.NoError(t, err)
			})
		}
		members.Wait()
	})
}

func TestANewerFormatIsRefused(t *testing.T) {
	onEach(t, func(t *testing.T, empty func(*testing.T) source) {
		db := empty(t).open(t)
		storeIn(t, db)
		_, err := db.ExecContext(t.Context(), `UPDATE durable_meta SET format = 2`)
		require.NoError(t, err)
		_, err = durable.SQL(t.Context(), db)
		require.ErrorIs(t, err, durable.ErrConfig)
		require.ErrorContains(t, err, "the format 2")
	})
}

func TestAnEncodingThatRefusesSomeTextIsRefused(t *testing.T) {
	server, err := postgres.New()
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close()) }()
	const create = `CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0`
	_, err = source{"pgx", server.URL("postgres")}.open(t).ExecContext(t.Context(), create)
	require.NoError(t, err)
	_, err = durable.SQL(t.Context(), source{"pgx", server.URL("latin")}.open(t))
	require.ErrorIs(t, err, durable.ErrConfig)
	require.ErrorContains(t, err, "LATIN1")
}

func TestSettingsThatCanLoseACommitAreRefused(t *testing.T) {
	onEach(t, func(t *testing.T, empty func(*testing.T) source) {
		s := empty(t)
		remedies := map[string]string{s.name + "&synchronous_commit=off": "synchronous_commit=on"}
		if s.driver == "sqlite" {
			remedies = map[string]string{
				":memory:":                              "give it a file",
				s.name + "&_pragma=synchronous(NORMAL)": "synchronous to FULL",
				filepath.Join(t.TempDir(), "other.db") + "?_pragma=journal_mode(OFF)": "journal_mode to WAL",
			}
		}
		for name, remedy := range remedies {
			_, err := durable.SQL(t.Context(), source{s.driver, name}.open(t))
			require.ErrorIs(t, err, durable.ErrConfig, name)
			require.ErrorContains(t, err, remedy)
		}
	})
}
