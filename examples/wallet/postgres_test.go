//go:build postgres && linux

package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	rate      = 200 // transfers a second
	customers = 200
	opening   = 1_000_000 // cents, which cover every transfer of the test
)

// postgres is a server on loopback. It needs initdb and postgres on PATH.
type postgres struct {
	dir, address string
	user         *syscall.Credential
	cmd          *exec.Cmd
}

func newPostgres(t *testing.T) *postgres {
	dir, err := os.MkdirTemp("", "wallet") // another user cannot enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	p := &postgres{dir: dir, address: freeAddress(t)}
	if os.Getuid() == 0 { // the server refuses to run as root
		p.user = &syscall.Credential{Uid: 65534, Gid: 65534}
		require.NoError(t, os.Chown(dir, 65534, 65534))
	}
	out, err := p.command("initdb", "--no-sync", "--auth=trust", "--username=wallet", "--locale=C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return p
}

func (p *postgres) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = p.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.user}
	return cmd
}

func (p *postgres) url() string {
	return "postgres://wallet@" + p.address + "/postgres?sslmode=disable"
}

func (p *postgres) start(t *testing.T) {
	host, port, err := net.SplitHostPort(p.address)
	require.NoError(t, err)
	p.cmd = p.command("postgres", "-D", p.dir, "-h", host, "-p", port, "-k", "")
	start(t, p.cmd, syscall.SIGQUIT)
	require.Eventually(t, func() bool {
		return exec.Command("pg_isready", "-h", host, "-p", port, "-U", "wallet", "-d", "postgres").Run() == nil
	}, patience, 100*time.Millisecond)
}

// crash ends the server without a checkpoint, so that its next start has to recover from the log.
func (p *postgres) crash(t *testing.T) {
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGQUIT))
	require.NoError(t, p.cmd.Wait())
}

// load sends transfers at a fixed rate, however slow the answers are, and repeats each until it is accepted.
type load struct {
	front *process
	// want has the balances that the transfers lead to.
	want map[string]int64
	sent int
	// faults counts the answers other than 200, and abandoned the transfers that were never accepted.
	faults, abandoned atomic.Int64
}

func customer(i int) string { return fmt.Sprint("customer-", i) }

func (l *load) next(from, to string, cents int64) transfer {
	l.sent++
	l.want[from] -= cents
	l.want[to] += cents
	return transfer{fmt.Sprint("t", l.sent), from, to, cents}
}

func (l *load) send(t transfer) {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(time.Second) {
		status := l.front.put(t)
		if status != http.StatusOK {
			l.faults.Add(1)
		}
		if status == http.StatusOK || status == http.StatusAccepted {
			return
		}
	}
	l.abandoned.Add(1)
}

// during runs the load from a second before the events to a second after them. It returns the number of faults.
func (l *load) during(t *testing.T, events func()) int64 {
	var all sync.WaitGroup
	var ended atomic.Bool
	defer ended.Store(true)
	began, before := time.Now(), l.sent
	all.Go(func() {
		random := rand.New(rand.NewPCG(1, uint64(before)))
		for i := 0; !ended.Load(); i++ {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / rate)))
			next := l.next(customer(random.IntN(customers)), customer(random.IntN(customers)), 1+random.Int64N(100))
			all.Go(func() { l.send(next) })
		}
	})
	time.Sleep(time.Second)
	events()
	time.Sleep(time.Second)
	ended.Store(true)
	took := time.Since(began)
	all.Wait()
	t.Logf("%d transfers in %.1f s, %d answers other than 200", l.sent-before, took.Seconds(), l.faults.Load())
	require.Zero(t, l.abandoned.Load())
	return l.faults.Swap(0)
}

// audit compares every account, in the database and at its grain, with what the callers were told.
func (l *load) audit(t *testing.T, db store) {
	awaitSettled(t, db)
	for account, want := range l.want {
		stored, err := db.load(t.Context(), account)
		require.NoError(t, err)
		require.Equal(t, want, stored.Cents, account)
		require.Equal(t, want, l.front.balance(t, account), account)
	}
}

func TestThreeMembersOnPostgreSQL(t *testing.T) {
	server := newPostgres(t)
	server.start(t)
	members := make([]*process, 3)
	args := []string{"-db", server.url(), "-quorum", "2"}
	for i := range members {
		members[i] = &process{rails: []string{freeAddress(t), freeAddress(t)}, admin: freeAddress(t)}
		args = append(args, "-seeds", strings.Join(members[i].rails, ","))
	}
	for _, m := range members {
		m.args = args
		m.start(t)
	}
	front := &process{rails: []string{freeAddress(t)}, admin: freeAddress(t), http: freeAddress(t), args: append([]string{"-client"}, args...)}
	front.start(t)
	for _, m := range members {
		m.awaitReady(t)
	}
	front.awaitFront(t)
	db := open(t, server.url())
	checkVersions(t, db)
	l := &load{front: front, want: make(map[string]int64)}
	for i := range customers {
		require.Equal(t, http.StatusOK, front.put(l.next(bank, customer(i), opening)))
	}

	t.Log("a rolling restart that waits only for /ready")
	require.Zero(t, l.during(t, func() {
		for _, m := range members {
			m.stop(t)
			m.start(t)
			m.awaitReady(t)
		}
	}))
	l.audit(t, db)

	t.Log("a member is killed, and then the database crashes")
	require.Positive(t, l.during(t, func() {
		require.NoError(t, members[0].cmd.Process.Kill())
		time.Sleep(10 * time.Second) // the others remove it
		members[0].start(t)
		members[0].awaitReady(t)
		server.crash(t)
		time.Sleep(2 * time.Second)
		server.start(t)
	}))
	l.audit(t, db)
	front.stop(t)
	for _, m := range members {
		m.stop(t)
	}
}
