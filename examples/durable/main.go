// Durable kills the process of a durable grain amid calls, and checks that each call and each message has taken effect exactly once:
//
//	go run -C examples/durable .
//
// Three members share an SQLite file in a temporary directory, and this process calls them as a client. grains.go is the application.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"railyard/actors"
	"railyard/actors/membership"
	"railyard/discovery"
)

const callers, deposits = 8, 400

func main() {
	file := flag.String("member", "", "run as a member, on this SQLite `file`")
	seed := flag.String("seed", "", "the `address` at which that member finds the cluster")
	flag.Parse()
	if *file != "" {
		log.Fatal(serve(*file, *seed))
	}
	if err := demo(); err != nil {
		log.Fatal(err)
	}
}

func demo() error {
	ctx, release := signal.NotifyContext(context.Background(), os.Interrupt)
	defer release()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "durable")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	var seeds []string
	processes := make(map[int]member)
	for seed := ""; len(seeds) < members; seed = seeds[0] {
		m, err := startMember(ctx, filepath.Join(dir, "bank.db"), seed)
		if err != nil {
			return err
		}
		defer m.kill()
		address, err := m.readLine()
		if err != nil {
			return err
		}
		seeds, processes[m.Process.Pid] = append(seeds, address), m
	}
	for _, m := range processes {
		if _, err := m.readLine(); err != nil {
			return err
		}
	}
	client, err := startNode(func(node *actors.Node) error {
		_, err := membership.Join(node, clusterName, membership.Config{Seeds: discovery.Static(seeds...), Quorum: quorum})
		return err
	})
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = client.Shutdown(ctx) // the killed member confirms nothing
	}()

	fmt.Printf("%d processes share an SQLite file, and %d callers make %d deposits of 1 cent\n", members, callers, deposits)
	balances, err := depositAndKill(ctx, client, processes)
	if err != nil {
		return err
	}
	return verify(ctx, client, balances)
}

// depositAndKill makes the deposits, and kills the account's process halfway. It returns the balance after each. No caller retries.
func depositAndKill(ctx context.Context, client *actors.Node, processes map[int]member) ([]int, error) {
	var (
		mu       sync.Mutex
		balances []int
		victim   int
		killed   time.Time
		moved    bool
	)
	note := func(r receipt) {
		mu.Lock()
		defer mu.Unlock()
		balances = append(balances, r.Balance)
		if len(balances) == deposits/2 {
			victim, killed = r.Process, time.Now()
			fmt.Printf("at %d cents: kill -9 %d, which runs the account\n", r.Balance, victim)
			processes[victim].kill()
		} else if victim != 0 && r.Process != victim && !moved {
			moved = true
			fmt.Printf("after %.1f s, process %d has taken over\n", time.Since(killed).Seconds(), r.Process)
		}
	}
	var running sync.WaitGroup
	failures := make([]error, callers)
	for i := range callers {
		running.Go(func() {
			for range deposits / callers {
				r, err := accounts.Ask(ctx, client, "alice", deposit{Cents: 1})
				if err != nil {
					failures[i] = err
					return
				}
				note(r)
			}
		})
	}
	running.Wait()
	return balances, errors.Join(failures...)
}

// verify requires the balances 1, 2, 3 and so on: a lost deposit would repeat one, and a deposit that ran twice would skip one.
func verify(ctx context.Context, client *actors.Node, balances []int) error {
	slices.Sort(balances)
	for i, balance := range balances {
		if balance != i+1 {
			return fmt.Errorf("deposit %d has left a balance of %d cents", i+1, balance)
		}
	}
	for { // the ledger handles its messages after the deposits have been answered
		l, err := ledgers.Ask(ctx, client, "main", audit{})
		switch {
		case err != nil:
			return fmt.Errorf("waiting for %d entries in the ledger: %w", deposits, err)
		case l.Entries > deposits:
			return fmt.Errorf("the ledger has %d entries for %d deposits", l.Entries, deposits)
		case l.Entries == deposits:
			fmt.Printf("passed: no call failed, the account has %d cents, and the ledger %d entries\n", slices.Max(balances), l.Entries)
			return nil
		}
		time.Sleep(50 * time.Millisecond)
	}
}
