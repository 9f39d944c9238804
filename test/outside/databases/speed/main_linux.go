// Speed measures durable grains on SQLite, and on a PostgreSQL server that it starts on loopback:
//
//	go run -C test/outside/databases ./speed writes
//	go run -C test/outside/databases ./speed scale
//
// The first compares writes a second with those of a hand-written grain. The second compares a large store with a tenth of it. Both
// alternate between their two sides, and print medians.
package main

import (
	"bytes"
	"context"
	"database/sql"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"railyard/actors"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/postgres"
	"railyard/rail"
)

var (
	rounds  = flag.Int("rounds", 5, "how often each side is measured")
	length  = flag.Duration("length", time.Second, "of one measurement")
	drivers = flag.String("drivers", "sqlite,pgx", "the databases")
	sizes   = flag.String("members", "1,3", "the sizes of the cluster, for writes")
	only    = flag.String("only", "", "measure only the writes whose name has this text")
	stored  = flag.Int("grains", 1_000_000, "the grains of the large store, for scale")
	burst   = flag.Int("reminders", 200, "how many come due within a second, for scale")
	profile = flag.String("profile", "", "write a CPU profile to this file")
)

func main() {
	flag.Parse()
	if flag.Arg(0) == "member" { // DRIVER SOURCE SEED MEMBERS, until its input ends
		join(source{flag.Arg(1), flag.Arg(2)}.open(), flag.Arg(3), must(strconv.Atoi(flag.Arg(4))))
		must(io.Copy(io.Discard, os.Stdin))
		return
	}
	measure := map[string]func(*database){"writes": writes, "scale": scale}[flag.Arg(0)]
	if measure == nil || flag.NArg() != 1 || *rounds < 1 {
		log.Fatal("usage: speed [flags] writes|scale")
	}
	if *profile != "" {
		check(pprof.StartCPUProfile(must(os.Create(*profile))))
		defer pprof.StopCPUProfile()
	}
	for driver := range strings.SplitSeq(*drivers, ",") {
		on(driver, measure)
	}
}

// database makes empty databases of one driver.
type database struct {
	driver, dir string
	server      *postgres.Server
	postmaster  string // its process ID
	count       int
}

func on(driver string, measure func(*database)) {
	d := &database{driver: driver, dir: must(os.MkdirTemp("", "speed"))}
	defer os.RemoveAll(d.dir)
	if driver == "pgx" {
		d.server = must(postgres.New())
		defer func() { check(d.server.Close()) }()
		db := source{driver, d.server.URL("postgres")}.open()
		check(db.QueryRow(`SELECT split_part(pg_read_file('postmaster.pid'), E'\n', 1)`).Scan(&d.postmaster))
		check(db.Close())
	}
	measure(d)
}

type source struct{ driver, name string }

func (d *database) empty() source {
	d.count++
	name := fmt.Sprint("speed", d.count)
	if d.server == nil {
		return source{d.driver, filepath.Join(d.dir, name) + "?_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_txlock=immediate"}
	}
	db := source{d.driver, d.server.URL("postgres")}.open()
	defer db.Close()
	must(db.Exec("CREATE DATABASE " + name))
	return source{d.driver, d.server.URL(name)}
}

// open has the settings of v0.13.0's wallet.
func (s source) open() *sql.DB {
	db, connections := must(sql.Open(s.driver, s.name)), 16
	if s.driver == "sqlite" {
		connections = 1
	}
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	return db
}

// cpu returns the time that this process and the server's running processes have used.
func (d *database) cpu() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	sum := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	if d.server == nil {
		return sum
	}
	for pid := range strings.FieldsSeq(string(must(os.ReadFile("/proc/" + d.postmaster + "/task/" + d.postmaster + "/children")))) {
		if stat, err := os.ReadFile("/proc/" + pid + "/schedstat"); err == nil { // it may have exited
			sum += time.Duration(must(strconv.ParseInt(string(bytes.Fields(stat)[0]), 10, 64)))
		}
	}
	return sum
}

// join starts a member with both sides' grains. Without a seed it founds the cluster.
func join(db *sql.DB, seed string, members int) *actors.Node {
	store := must(durable.SQL(context.Background(), db))
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	})
	return must(actors.Start(actors.NewSystem(quiet), actors.Config{
		Rails:     []rail.Binding{rail.TCP("127.0.0.1:0")},
		JSONTypes: map[string]any{"debit": debit{}, "state": state{}},
		Setup: func(node *actors.Node) error {
			if seed == "" {
				seed = node.Address()
			}
			cfg := membership.Config{Seeds: discovery.Static(seed), Quorum: members/2 + 1}
			_, err := durable.Host{Store: store, Kinds: durable.Kinds{purses}}.Join(node, "speed", cfg, cluster.WithKinds(baseline(db)))
			return err
		},
	}))
}

func shutDown(node *actors.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	check(node.Shutdown(ctx))
}

// await panics if a condition does not come true.
func await(what string, done func() bool) {
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			panic("still waiting for " + what)
		}
	}
}

// samples has a figure of each round, for both sides.
type samples [2][]float64

// turns returns the order of the sides in a round.
func turns(round int) []int { return []int{round % 2, 1 - round%2} }

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// String gives both medians, and the median and the range of the rounds' ratios.
func (s samples) String() string {
	var ratios []float64
	for round, first := range s[0] {
		ratios = append(ratios, s[1][round]/first)
	}
	return fmt.Sprintf("%6.0f, %6.0f: ratio %5.2f (%.2f to %.2f)", median(s[0]), median(s[1]), median(ratios), slices.Min(ratios),
		slices.Max(ratios))
}

func loadAverage() []byte { return bytes.Fields(must(os.ReadFile("/proc/loadavg")))[0] }

// check panics, so that the server is stopped on the way out.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
