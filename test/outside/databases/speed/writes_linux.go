package main

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/durable"
	"railyard/actors/grain"
)

type (
	purse struct{ Cents int64 }
	// pay sends the money on, if it has a payee.
	pay struct {
		durable.For[purse, purse]
		To    string
		Cents int64
	}
)

var purses = durable.Define[purse]("purse")

func init() {
	purses.Handle(func(t *durable.Turn[purse], m pay) (purse, error) {
		t.State.Cents -= m.Cents
		if m.To != "" {
			t.Send(purses, m.To, pay{Cents: -m.Cents})
		}
		return t.State, nil
	})
}

const manyGrains = 1000

// side makes one write.
type side func(ctx context.Context, identity string) error

func writes(d *database) {
	for size := range strings.SplitSeq(*sizes, ",") {
		writesOn(d, must(strconv.Atoi(size)))
	}
}

// writesOn makes this process one of the members. The others are processes of their own.
func writesOn(d *database, members int) {
	s := d.empty()
	db := s.open()
	defer db.Close()
	must(db.Exec(schema))
	node := join(db, "", members)
	for range members - 1 {
		member := exec.Command(must(os.Executable()), "member", s.driver, s.name, node.Address(), strconv.Itoa(members))
		member.Stderr = os.Stderr
		input := must(member.StdinPipe())
		check(member.Start())
		defer func() { _, _ = input.Close(), member.Wait() }() // it has reported its own errors
	}
	defer shutDown(node)
	await("the members", func() bool { return len(node.Snapshot().Members) == members })
	compare(d, db, node, members)
}

func compare(d *database, db *sql.DB, node *actors.Node, members int) {
	grains := cluster.GetCluster(node.ActorSystem())
	byHand := func(newID func() uuid.UUID) side {
		return func(ctx context.Context, id string) error {
			_, err := grain.Ask[state](ctx, node, grains, id, baselineKind, debit{newID().String(), id, id, 1})
			return err
		}
	}
	plain := func(ctx context.Context, id string) error { return errorOf(purses.Ask(ctx, node, id, pay{Cents: 1})) }
	keyed := func(ctx context.Context, id string) error {
		return errorOf(purses.AskOnce(ctx, node, id, uuid.NewV4().String(), pay{Cents: 1}))
	}
	sending := func(ctx context.Context, id string) error {
		return errorOf(purses.Ask(ctx, node, id, pay{Cents: 1, To: strconv.Itoa(rand.N(manyGrains))}))
	}
	ordered := byHand(uuid.NewV7)
	warm := sync.OnceFunc(func() { // all grains are active, and have a row
		for id := range manyGrains {
			check(ordered(context.Background(), strconv.Itoa(id)))
			check(plain(context.Background(), strconv.Itoa(id)))
		}
	})
	for _, c := range []struct {
		name            string
		callers, grains int
		sides           [2]side
	}{
		{"1; 1", 1, 1, [2]side{ordered, plain}},
		{"64; 1,000", 64, manyGrains, [2]side{ordered, plain}},
		{"64; 1", 64, 1, [2]side{ordered, plain}},
		{"64; 1,000, keys", 64, manyGrains, [2]side{byHand(uuid.NewV4), keyed}},
		{"64; 1,000, messages", 64, manyGrains, [2]side{ordered, sending}},
	} {
		if !strings.Contains(c.name, *only) {
			continue
		}
		if c.grains > 1 {
			warm()
		}
		var rates, cpu samples
		var failed [2]int64
		for round := range *rounds {
			first := 0
			if c.grains == 1 { // its member differs between the rounds
				first = round
			}
			for _, i := range turns(round) {
				began, before := time.Now(), d.cpu()
				done, failures := drive(db, c.callers, func(ctx context.Context) error {
					return c.sides[i](ctx, strconv.Itoa(first+rand.N(c.grains)))
				})
				rates[i], failed[i] = append(rates[i], done/time.Since(began).Seconds()), failed[i]+failures
				cpu[i] = append(cpu[i], float64((d.cpu()-before).Microseconds())/done)
			}
		}
		fmt.Printf("%-6s %d members  %-19s  writes/s by hand, durable %v  failed %v  load %s", d.driver, members, c.name, rates, failed,
			loadAverage())
		if members == 1 {
			fmt.Printf("  CPU %.0f, %.0f µs", median(cpu[0]), median(cpu[1]))
		}
		fmt.Println()
	}
}

func errorOf(_ purse, err error) error { return err }

// drive counts the writes, and returns when all their messages have been handled.
func drive(db *sql.DB, callers int, write func(context.Context) error) (successes float64, failures int64) {
	ctx, cancel := context.WithTimeout(context.Background(), *length+time.Minute)
	defer cancel()
	var all sync.WaitGroup
	var done, failed atomic.Int64
	began := time.Now()
	for range callers {
		all.Go(func() {
			for time.Since(began) < *length {
				if write(ctx) == nil {
					done.Add(1)
				} else {
					failed.Add(1)
				}
			}
		})
	}
	all.Wait()
	await("the messages", func() (none bool) {
		check(db.QueryRow(`SELECT NOT EXISTS (SELECT 1 FROM durable_work)`).Scan(&none))
		return none
	})
	return float64(done.Load()), failed.Load()
}
