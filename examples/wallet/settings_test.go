package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
	"railyard/rail"
)

func TestOnlyALoneMemberHasDefaults(t *testing.T) {
	t.Setenv("WALLET_DB", "")
	seeds := []string{"127.0.0.1:7410"}
	require.ErrorContains(t, (&settings{seeds: seeds, quorum: 2}).complete(), "set -db or WALLET_DB")
	require.ErrorContains(t, (&settings{seeds: seeds, db: "shared.db"}).complete(), "set -quorum")
	require.NoError(t, (&settings{seeds: seeds, quorum: 2, client: true}).complete())
	var alone settings
	require.NoError(t, alone.complete())
	require.Equal(t, settings{rails: []rail.Binding{rail.TCP("127.0.0.1:7400")}, db: "wallet.db", quorum: 1}, alone)
}

func TestOtherUsersCannotReadTheDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "wallet.db")
	db, err := openDatabase(path)
	require.NoError(t, err)
	defer db.Close()
	_, err = durable.SQL(t.Context(), db)
	require.NoError(t, err)
	for _, file := range []string{path, path + "-wal"} {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.EqualValues(t, 0o600, info.Mode().Perm(), file)
	}
}

func TestFrontOnLoopbackRefusesTheNamesOfOtherSites(t *testing.T) {
	const refused, passed = http.StatusMisdirectedRequest, http.StatusNotFound
	for host, want := range map[string]int{"localhost:8080": passed, "127.0.0.1:8080": passed, "[::1]:8080": passed, "localhost": passed,
		"evil.example:8080": refused, "localhost.evil.example": refused, "127.0.0.1.evil.example:8080": refused} {
		answer := httptest.NewRecorder()
		checkHost(http.NotFoundHandler()).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://"+host+"/accounts/bank", nil))
		require.Equal(t, want, answer.Code, host)
	}
}
