//go:build linux

package main

import (
	"cmp"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/ports"
)

const (
	patience = time.Minute
	secret   = "known to members only"
)

var client = &http.Client{Timeout: patience, Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

// TestMain also serves as the program.
func TestMain(m *testing.M) {
	if os.Getenv("TEST_WALLET") != "" {
		s := parseFlags()
		s.rails[0].Advertise = os.Getenv("TEST_ADVERTISE")
		runUntilSignal(s)
		return
	}
	m.Run()
}

func freeAddress(t *testing.T) string {
	free, err := ports.Free(1)
	require.NoError(t, err)
	return free[0].String()
}

// process is one wallet.
type process struct {
	// program is empty for this release.
	program                string
	admin, http, advertise string
	rails, args            []string
	cmd                    *exec.Cmd
	log                    *strings.Builder
}

// lone returns a member that is a cluster by itself.
func lone(t *testing.T, source string) *process {
	return &process{rails: []string{freeAddress(t)}, admin: freeAddress(t), http: freeAddress(t), args: []string{"-db", source}}
}

// trio returns three members, each with a front.
func trio(t *testing.T, source string) []*process {
	members := []*process{lone(t, source), lone(t, source), lone(t, source)}
	for _, m := range members {
		m.args = append(m.args, "-quorum", "2")
		for _, seed := range members {
			m.args = append(m.args, "-seeds", seed.rails[0])
		}
	}
	return members
}

// start runs the wallet until the test ends, and shows the end of its log if the test fails.
func (p *process) start(t *testing.T) {
	args := []string{"-admin", p.admin, "-http", p.http}
	for _, binding := range p.rails {
		args = append(args, "-rail", binding)
	}
	cmd, log := exec.Command(cmp.Or(p.program, os.Args[0]), append(args, p.args...)...), new(strings.Builder)
	cmd.Env = []string{"TEST_WALLET=1", "TEST_ADVERTISE=" + p.advertise, "RAILYARD_SECRET=" + secret}
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	p.cmd, p.log = cmd, log
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s\n%s", cmd.Args, log.String()[max(0, log.Len()-2000):])
		}
	})
}

func (p *process) kill(t *testing.T) {
	require.NoError(t, p.cmd.Process.Kill())
	require.ErrorContains(t, p.cmd.Wait(), "killed")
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

func (p *process) put(t order) int {
	body := fmt.Sprintf(`{"from": %q, "to": %q, "cents": %d}`, t.From, t.To, t.Cents)
	status, _ := request(http.MethodPut, "http://"+p.http+"/transfers/"+t.ID, body)
	return status
}

// settle repeats a transfer until its answer is final, as a caller must.
func (p *process) settle(o order) (status int) {
	for end := time.Now().Add(2 * patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if status = p.put(o); status != 0 && status != http.StatusAccepted && status != http.StatusServiceUnavailable {
			break
		}
	}
	return status
}

// awaitBalances sends no transfer, so only the grains can finish any.
func (p *process) awaitBalances(t *testing.T, want map[string]int64) {
	t.Helper()
	for id, cents := range want {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			_, body := request(http.MethodGet, "http://"+p.http+"/accounts/"+id, "")
			assert.Equal(c, fmt.Sprintf("{\"cents\": %d}\n", cents), body, id)
		}, patience, 5*time.Millisecond)
	}
}

func open(t *testing.T, source string) *sql.DB {
	db, err := openDatabase(source)
	require.NoError(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func execute(t *testing.T, db *sql.DB, statements string) {
	_, err := db.ExecContext(t.Context(), statements)
	require.NoError(t, err)
}

func TestOneProcessOnSQLite(t *testing.T) {
	file := filepath.Join(t.TempDir(), "wallet.db")
	rails := []string{freeAddress(t), freeAddress(t) + ",role=standby"}
	p := &process{rails: rails, admin: freeAddress(t), http: freeAddress(t), args: []string{"-db", file}}
	p.start(t)
	p.awaitReady(t)
	p.awaitFront(t)
	for _, step := range []struct {
		order
		want int
	}{
		{order{"t1", bank, "alice", 500}, http.StatusOK},
		{order{"t1", bank, "alice", 500}, http.StatusOK},
		{order{"t1", bank, "bob", 500}, http.StatusConflict},
		{order{"t1", "alice", "bob", 1}, http.StatusConflict}, // also of another payer
		{order{"t2", "alice", "bob", 600}, http.StatusUnprocessableEntity},
		{order{"t2", "alice", "bob", 1}, http.StatusConflict},
		{order{"t3", bank, "alice", 200}, http.StatusOK},
		{order{"t2", "alice", "bob", 600}, http.StatusUnprocessableEntity}, // a refusal is final
		{order{"t4", "alice", "bob", 600}, http.StatusOK},
		{order{"t4", "alice", "bob", 600}, http.StatusOK}, // although it is no longer covered
		{order{"t5", "alice", "alice", 100}, http.StatusOK},
		{order{"t6", "alice", "bob", -1}, http.StatusBadRequest},
		{order{"t6", bank, "bob", maxCents + 1}, http.StatusBadRequest},
		{order{"t6", "alice", "", 1}, http.StatusBadRequest},
	} {
		require.Equal(t, step.want, p.settle(step.order), "%+v", step.order)
	}
	p.stop(t)
	p.start(t)
	p.awaitBalances(t, map[string]int64{bank: -700, "alice": 100, "bob": 600, "nobody": 0})
	require.Equal(t, http.StatusUnprocessableEntity, p.settle(order{"t2", "alice", "bob", 600}))
	p.stop(t)
}

func TestATransferEndsWithoutItsCaller(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "wallet.db")
	p, db := lone(t, file), open(t, file)
	p.start(t)
	p.awaitFront(t)
	// A state that no release can read holds up the payee, and no other grain.
	execute(t, db, `INSERT INTO durable_grains VALUES ('wallet.account/carol', 1, 1, 0, 0, '{"State": {"Unknown": 1}}')`)
	require.Equal(t, http.StatusAccepted, p.put(order{"t1", bank, "carol", 50}))
	p.kill(t)
	execute(t, db, `UPDATE durable_grains SET data = '{}' WHERE grain = 'wallet.account/carol'`)
	p.start(t)
	p.awaitBalances(t, map[string]int64{bank: -50, "carol": 50})
	require.Equal(t, http.StatusOK, p.settle(order{"t1", bank, "carol", 50}))
}

func TestOnePayerWinsAnID(t *testing.T) {
	p := lone(t, filepath.Join(t.TempDir(), "wallet.db"))
	p.start(t)
	want, statuses := map[string]int64{"shop": 10}, make([]int, 8)
	for i := range statuses {
		require.Equal(t, http.StatusOK, p.settle(order{fmt.Sprint("fund", i), bank, fmt.Sprint(i), 10}))
	}
	var all sync.WaitGroup
	for i := range statuses {
		all.Go(func() { statuses[i] = p.settle(order{"contested", fmt.Sprint(i), "shop", 10}) })
	}
	all.Wait()
	for i, status := range statuses {
		want[fmt.Sprint(i)] = map[int]int64{http.StatusConflict: 10}[status]
	}
	slices.Sort(statuses)
	require.Equal(t, append([]int{http.StatusOK}, slices.Repeat([]int{http.StatusConflict}, 7)...), statuses)
	p.awaitBalances(t, want)
}

func TestAMistypedURLIsNoFileName(t *testing.T) {
	for _, source := range []string{"postgre://localhost/wallet", "host=localhost dbname=wallet"} {
		_, err := openDatabase(source)
		require.ErrorContains(t, err, "neither")
	}
}
