//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/ports"
)

const patience = time.Minute

var client = &http.Client{Timeout: patience, Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

// TestMain also serves as the program.
func TestMain(m *testing.M) {
	if os.Getenv("TEST_WALLET") != "" {
		main()
		return
	}
	m.Run()
}

func freeAddress(t *testing.T) string {
	free, err := ports.Free(1)
	require.NoError(t, err)
	return free[0].String()
}

// start runs a command until the test ends, and shows the end of its log if the test fails.
func start(t *testing.T, cmd *exec.Cmd, last syscall.Signal) {
	var log strings.Builder
	cmd.Stderr = &log
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = last
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(last) // it may have exited
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s\n%s", cmd.Args[1:], log.String()[max(0, log.Len()-3000):])
		}
	})
}

// process is one wallet.
type process struct {
	admin, http string
	rails, args []string
	cmd         *exec.Cmd
}

func (p *process) start(t *testing.T) {
	args := []string{"-admin", p.admin, "-http", p.http}
	for _, binding := range p.rails {
		args = append(args, "-rail", binding)
	}
	p.cmd = exec.Command(os.Args[0], append(args, p.args...)...)
	p.cmd.Env = []string{"TEST_WALLET=1", "RAILYARD_SECRET=known to members only"}
	start(t, p.cmd, syscall.SIGKILL)
}

func (p *process) stop(t *testing.T) {
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, p.cmd.Wait())
}

func awaitOK(t *testing.T, url string) {
	t.Helper()
	require.Eventually(t, func() bool {
		status, _ := request(http.MethodGet, url, "")
		return status == http.StatusOK
	}, patience, 20*time.Millisecond, url)
}

func (p *process) awaitReady(t *testing.T) { awaitOK(t, "http://"+p.admin+"/ready") }

func (p *process) awaitFront(t *testing.T) { awaitOK(t, "http://"+p.http+"/accounts/bank") }

// request returns the status and the body, or 0 and the error.
func request(method, url, body string) (int, string) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	response, err := client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}

func (p *process) put(t transfer) int {
	body := fmt.Sprintf(`{"from": %q, "to": %q, "cents": %d}`, t.From, t.To, t.Cents)
	status, _ := request(http.MethodPut, "http://"+p.http+"/transfers/"+t.ID, body)
	return status
}

func (p *process) balance(t *testing.T, account string) int64 {
	status, body := request(http.MethodGet, "http://"+p.http+"/accounts/"+account, "")
	require.Equal(t, http.StatusOK, status, body)
	var got state
	require.NoError(t, json.Unmarshal([]byte(body), &got))
	return got.Cents
}

func open(t *testing.T, source string) store {
	db, err := openStore(t.Context(), source)
	require.NoError(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func awaitSettled(t *testing.T, db store) {
	require.Eventually(t, func() bool {
		left, err := db.uncredited(t.Context())
		return err == nil && len(left) == 0
	}, patience, 50*time.Millisecond, "the settler credits every transfer")
}

func TestOneProcessOnSQLite(t *testing.T) {
	file := filepath.Join(t.TempDir(), "wallet.db")
	rails := []string{freeAddress(t), freeAddress(t) + ",role=standby"}
	p := &process{rails: rails, admin: freeAddress(t), http: freeAddress(t), args: []string{"-db", file}}
	p.start(t)
	p.awaitReady(t)
	p.awaitFront(t)
	for _, step := range []struct {
		transfer
		want int
	}{
		{transfer{"t1", bank, "alice", 500}, http.StatusOK},
		{transfer{"t1", bank, "alice", 500}, http.StatusOK},
		{transfer{"t1", bank, "bob", 500}, http.StatusConflict},
		{transfer{"t2", "alice", "bob", 600}, http.StatusUnprocessableEntity},
		{transfer{"t3", bank, "alice", 200}, http.StatusOK},
		{transfer{"t2", "alice", "bob", 600}, http.StatusUnprocessableEntity}, // a refusal is final
		{transfer{"t4", "alice", "bob", 600}, http.StatusOK},
		{transfer{"t4", "alice", "bob", 600}, http.StatusOK}, // although it is no longer covered
		{transfer{"t5", "alice", "alice", 100}, http.StatusOK},
		{transfer{"t6", "alice", "bob", -1}, http.StatusBadRequest},
		{transfer{"t6", bank, "bob", maxCents + 1}, http.StatusBadRequest},
		{transfer{"t6", "alice", "", 1}, http.StatusBadRequest},
	} {
		require.Equal(t, step.want, p.put(step.transfer), "%+v", step.transfer)
	}
	p.stop(t)

	db := open(t, file)
	bob, err := db.load(t.Context(), "bob")
	require.NoError(t, err)
	_, err = db.debit(t.Context(), transfer{"t7", "bob", "carol", 50}, bob, true) // as if a front had crashed before the credit
	require.NoError(t, err)
	p.rails, p.args = nil, append(p.args, "-rails", rails[0]+","+freeAddress(t)) // the flag of v0.12.0
	p.start(t)
	p.awaitFront(t)
	awaitSettled(t, db)
	for account, want := range map[string]int64{bank: -700, "alice": 100, "bob": 550, "carol": 50} {
		require.Equal(t, want, p.balance(t, account), account)
	}
	p.stop(t)
}

func TestAnOutdatedActivationWritesNothing(t *testing.T) {
	checkVersions(t, open(t, filepath.Join(t.TempDir(), "wallet.db")))
}

// checkVersions has two activations race to create a row, and then to change it.
func checkVersions(t *testing.T, db store) {
	var old state
	for i := range 2 {
		next, err := db.debit(t.Context(), transfer{fmt.Sprint("won", i), "x", "y", 1}, old, true)
		require.NoError(t, err)
		_, err = db.debit(t.Context(), transfer{fmt.Sprint("lost", i), "x", "y", 10}, old, true)
		require.ErrorIs(t, err, errConflict)
		old = next
	}
	stored, err := db.load(t.Context(), "x")
	require.NoError(t, err)
	require.Equal(t, state{Cents: -2, Version: 2}, stored)
	var lost int
	require.NoError(t, db.QueryRow(`SELECT count(*) FROM transfers WHERE id LIKE 'lost%'`).Scan(&lost))
	require.Zero(t, lost)
}

func TestAMistypedURLIsNoFileName(t *testing.T) {
	for _, source := range []string{"postgre://localhost/wallet", "host=localhost dbname=wallet"} {
		_, err := openStore(t.Context(), source)
		require.ErrorContains(t, err, "neither")
	}
}
