//go:build postgres && linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/postgres"
	"railyard/internal/support/release"
	"railyard/rail"
	"railyard/snapshot"
)

const (
	rate      = 50 // transfers a second
	customers = 100
	opening   = 1_000_000 // cents, which cover every transfer of a test
)

func newServer(t *testing.T) *postgres.Server {
	server, err := postgres.New()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	return server
}

// load sends transfers at a fixed rate, however slow the answers are.
type load struct {
	send func(order) error
	// want has the balances that the transfers lead to.
	want map[string]int64
	sent int
}

func customer(i int) string { return fmt.Sprint("customer-", i) }

func newLoad(t *testing.T, send func(order) error) *load {
	l := &load{send: send, want: make(map[string]int64)}
	for i := range customers {
		require.NoError(t, send(l.next(bank, customer(i), opening)))
	}
	return l
}

func (l *load) next(from, to string, cents int64) order {
	l.sent++
	l.want[from] -= cents
	l.want[to] += cents
	return order{fmt.Sprint("t", l.sent), from, to, cents}
}

// during runs the load from a second before the events to a second after them. No transfer may fail.
func (l *load) during(t *testing.T, name string, events func()) {
	var all sync.WaitGroup
	var ended atomic.Bool
	var mu sync.Mutex
	var failures []error
	var longest time.Duration
	defer all.Wait()
	defer ended.Store(true)
	began, before := time.Now(), l.sent
	all.Go(func() {
		random := rand.New(rand.NewPCG(1, uint64(before)))
		for i := 0; !ended.Load(); i++ {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / rate)))
			next := l.next(customer(random.IntN(customers)), customer(random.IntN(customers)), 1+random.Int64N(100))
			all.Go(func() {
				sent := time.Now()
				err := l.send(next)
				mu.Lock()
				defer mu.Unlock()
				if longest = max(longest, time.Since(sent)); err != nil {
					failures = append(failures, err)
				}
			})
		}
	})
	time.Sleep(time.Second)
	events()
	time.Sleep(time.Second)
	ended.Store(true)
	all.Wait()
	t.Logf("%s: %d transfers, %d failed, and the longest took %.1f s", name, l.sent-before, len(failures), longest.Seconds())
	require.NoError(t, errors.Join(failures[:min(len(failures), 5)]...), name)
}

func startAll(t *testing.T, members []*process) {
	for _, m := range members {
		m.start(t)
	}
	for _, m := range members {
		m.awaitReady(t)
	}
}

// plugIn gives each member a host of its own, and starts a client on another.
func plugIn(t *testing.T, cables *network, members []*process, source string) *actors.Node {
	plug := func(host byte) (address, advertised string) {
		own := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, host}), netip.MustParseAddrPort(freeAddress(t)).Port())
		return own.String(), cables.relay(t, own)
	}
	var seeds []string
	args := []string{"-db", source, "-quorum", "2"}
	for i, m := range members {
		m.rails[0], m.advertise = plug(byte(10 + i))
		seeds, args = append(seeds, m.advertise), append(args, "-seeds", m.advertise)
	}
	for _, m := range members {
		m.args = args
	}
	startAll(t, members)
	address, advertised := plug(20)
	node, err := actors.Start(actors.NewSystem(), actors.Config{
		Rails: []rail.Binding{rail.TCP(address, rail.Advertised(advertised))}, Secret: []byte(secret),
		Setup: func(node *actors.Node) error {
			_, err := membership.Join(node, "wallet", membership.Config{Seeds: discovery.Static(seeds...), Quorum: 2})
			return err
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		assert.NoError(t, node.Shutdown(ctx))
	})
	return node
}

// call makes a transfer in one of three ways, and never repeats a call. A bare debit has nothing but its receipt to keep it from running
// twice.
func call(ctx context.Context, node *actors.Node, o order) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	switch o.Cents % 3 {
	case 0:
		_, err = accounts.Ask(ctx, node, o.From, debit{Order: o})
	case 1:
		_, err = accounts.AskOnce(ctx, node, o.From, o.ID, debit{Order: o})
	default:
		err = wallet{node}.transfer(ctx, o)
	}
	return err
}

// awaitNotReady returns when the member has noticed a fault.
func (p *process) awaitNotReady(t *testing.T) {
	require.Eventually(t, func() bool {
		status, _ := request(http.MethodGet, "http://"+p.admin+"/ready", "")
		return status == http.StatusServiceUnavailable
	}, patience, 20*time.Millisecond)
}

func TestThreeMembersOnPostgreSQL(t *testing.T) {
	server, cables := newServer(t), new(network)
	source := server.URL("postgres")
	members, db := trio(t, source), open(t, source)
	node := plugIn(t, cables, members, source)
	l := newLoad(t, func(o order) error { return call(t.Context(), node, o) })
	// survive compares the books only when no message is left, so that a second credit cannot come later.
	survive := func(name string, events func()) {
		l.during(t, name, events)
		require.Eventually(t, func() bool {
			var left int
			return db.QueryRowContext(t.Context(), `SELECT count(*) FROM durable_work`).Scan(&left) == nil && left == 0
		}, patience, 50*time.Millisecond, name)
		members[0].awaitBalances(t, l.want)
	}
	awaitRemoval := func(m *process) {
		require.Eventually(t, func() bool {
			return slices.ContainsFunc(node.Snapshot().FailedMembers, func(failed snapshot.Member) bool { return failed.Address == m.advertise })
		}, patience, 100*time.Millisecond)
	}

	survive("a rolling restart", func() {
		for i, m := range members {
			m.stop(t)
			startAll(t, members[i:i+1])
		}
	})
	for i, m := range members {
		survive(fmt.Sprint("member ", i, " is killed"), func() {
			if m.kill(t); i > 0 { // the first returns before the others have noticed
				awaitRemoval(m)
			}
			startAll(t, members[i:i+1])
		})
	}
	survive("a cable is cut", func() { // that member still reaches the database
		cables.unplugged.Store(new(netip.MustParseAddrPort(members[1].advertise).Addr()))
		members[1].awaitNotReady(t)
		awaitRemoval(members[1])
		cables.unplugged.Store(nil)
		members[1].awaitReady(t)
	})
	survive("PostgreSQL crashes", func() {
		require.NoError(t, server.Crash())
		members[0].awaitNotReady(t)
		require.NoError(t, server.Start())
	})
	survive("all members are killed", func() {
		for _, m := range members {
			m.kill(t)
		}
		startAll(t, members)
	})
}

func TestMigrationOnPostgreSQL(t *testing.T) {
	server, count := newServer(t), 0
	dump, err := os.ReadFile("testdata/v0.13.0.sql")
	require.NoError(t, err)
	testMigration(t, func(t *testing.T) string {
		count++
		name := fmt.Sprint("test", count)
		execute(t, open(t, server.URL("postgres")), "CREATE DATABASE "+name)
		execute(t, open(t, server.URL(name)), string(dump))
		return server.URL(name)
	})
}

// oldProgram builds the wallet of v0.13.0.
func oldProgram(t *testing.T) string {
	root, err := release.Root()
	require.NoError(t, err)
	tree := t.TempDir()
	require.NoError(t, release.Unpack(root, "001e99b5", tree, "test", "bench"))
	program := filepath.Join(tree, "wallet")
	out, err := exec.Command("go", "build", "-C", filepath.Join(tree, "examples/wallet"), "-trimpath", "-o", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}

func TestUpgradeOnSQLiteAndPostgreSQL(t *testing.T) {
	old, server := oldProgram(t), newServer(t)
	execute(t, open(t, server.URL("postgres")), "CREATE DATABASE beside")
	t.Run("rolling", func(t *testing.T) { testRollingUpgrade(t, old, server.URL("postgres")) })
	t.Run("beside it on PostgreSQL", func(t *testing.T) { testOldWriter(t, old, server.URL("beside")) })
	t.Run("beside it on SQLite", func(t *testing.T) { testOldWriter(t, old, filepath.Join(t.TempDir(), "wallet.db")) })
	t.Run("on a new database", func(t *testing.T) {
		p := lone(t, filepath.Join(t.TempDir(), "wallet.db"))
		p.start(t)
		p.awaitFront(t)
		p.stop(t)
		p.program = old
		p.requireRefusal(t)
	})
}

func (p *process) requireRefusal(t *testing.T) {
	p.start(t)
	process := p.cmd.Process
	defer time.AfterFunc(patience, func() { _ = process.Kill() }).Stop()
	require.ErrorContains(t, p.cmd.Wait(), "exit status 1")
	require.Contains(t, p.log.String(), "opening the database")
}

func (p *process) pay(o order) error {
	if status := p.settle(o); status != http.StatusOK {
		return fmt.Errorf("%+v: status %d", o, status)
	}
	return nil
}

// testRollingUpgrade has the front upgraded first, and needs each mixture of members to move money.
func testRollingUpgrade(t *testing.T, old, source string) {
	members, front := trio(t, source), lone(t, source)
	for _, m := range members {
		m.program = old
	}
	startAll(t, members)
	front.args = append([]string{"-client"}, members[0].args...)
	front.start(t)
	l := newLoad(t, front.pay)
	for i, m := range members {
		l.during(t, fmt.Sprint("member ", i, " is upgraded"), func() {
			m.stop(t)
			m.program = ""
			startAll(t, members[i:i+1])
		})
		for _, member := range []*process{members[0], members[2]} {
			require.NoError(t, member.pay(l.next(bank, "alice", 1)))
			require.Equal(t, http.StatusConflict, member.settle(order{"t1", bank, "alice", 1}))
			require.Equal(t, http.StatusUnprocessableEntity, member.settle(order{"uncovered", "alice", "bob", 2 + opening}))
			member.awaitBalances(t, l.want)
		}
	}
}

// testOldWriter starts this release while v0.13.0 writes to the same database, in a cluster of its own.
func testOldWriter(t *testing.T, old, source string) {
	before, after := lone(t, source), lone(t, source)
	before.program = old
	before.start(t)
	l := newLoad(t, before.pay)
	l.send = func(o order) error {
		if before.put(o) == http.StatusOK {
			return nil
		}
		return after.pay(o)
	}
	l.during(t, "the new release starts", func() {
		after.start(t)
		after.awaitFront(t)
	})
	require.Equal(t, http.StatusServiceUnavailable, before.put(order{"late", bank, "alice", 1}))
	before.kill(t)
	before.requireRefusal(t)
	l.want["alice"] = 0
	after.awaitBalances(t, l.want)
}
