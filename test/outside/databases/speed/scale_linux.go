package main

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"railyard/actors/durable"
	"railyard/test/outside/databases/bulk"
)

const (
	calls    = 500
	idleTime = 4 * time.Second // two periods of the slowest poll
)

type ring struct {
	durable.For[purse, durable.None]
	Due int64
}

var lateness = make(chan time.Duration, 1<<16)

func init() {
	purses.Handle(func(t *durable.Turn[purse], m ring) (durable.None, error) {
		t.State.Cents++
		lateness <- time.Since(time.UnixMilli(m.Due))
		return durable.None{}, nil
	})
}

// scale starts a new member for each measurement, so every call is the first of its grain.
func scale(d *database) {
	ctx, grains := context.Background(), [2]int{*stored / 10, *stored}
	var sources [2]source
	for i := range sources {
		sources[i] = d.empty()
		db := sources[i].open()
		must(durable.SQL(ctx, db))
		check(bulk.Fill(db, "purse", grains[i]))
		if d.server != nil { // or the server would do both during the measurements
			must(db.Exec("VACUUM ANALYZE"))
			must(db.Exec("CHECKPOINT"))
		}
		check(db.Close())
	}
	var callTime, callCPU, idleCPU, latest samples
	for round := range *rounds {
		for _, i := range turns(round) {
			db := sources[i].open()
			node := join(db, "", 1)
			must(purses.Ask(ctx, node, "0", pay{Cents: 1}))
			time.Sleep(2 * time.Second) // the polls have their connections
			before := d.cpu()
			time.Sleep(idleTime)
			idleCPU[i] = append(idleCPU[i], float64((d.cpu()-before).Microseconds())/idleTime.Seconds())

			before = d.cpu()
			times := make([]float64, calls)
			for call := range times {
				began := time.Now()
				if must(purses.Ask(ctx, node, strconv.Itoa(rand.N(grains[i])), pay{Cents: 1})).Cents < bulk.Cents/2 {
					panic("a stored grain has lost its state")
				}
				times[call] = float64(time.Since(began).Microseconds())
			}
			callTime[i], callCPU[i] = append(callTime[i], median(times)), append(callCPU[i], float64((d.cpu()-before).Microseconds())/calls)
			latest[i] = append(latest[i], float64(ringAll(db, grains[i], *burst).Milliseconds()))
			shutDown(node)
			check(db.Close())
		}
	}
	fmt.Printf("%s with %d and %d grains, load %s\n", d.driver, grains[0], grains[1], loadAverage())
	fmt.Printf("  time of a call, µs          %v\n  CPU of a call, µs           %v\n", callTime, callCPU)
	fmt.Printf("  CPU when idle, µs a second  %v\n", idleCPU)
	fmt.Printf("  the latest reminder, ms     %v; in any round %.0f, %.0f\n", latest, slices.Max(latest[0]), slices.Max(latest[1]))
}

// ringAll stores reminders that only a poll can find, and returns the greatest lateness.
func ringAll(db *sql.DB, grains, ringing int) (latest time.Duration) {
	start, first := time.Now().Add(time.Second).UnixMilli(), rand.N(grains)
	check(bulk.Remind(db, "purse", "soon", ringing, func(i int) (identity int, due int64) {
		return (first + i*(grains/ringing)) % grains, start + int64(1000*i/ringing)
	}))
	for range ringing {
		select {
		case late := <-lateness:
			latest = max(latest, late)
		case <-time.After(time.Minute):
			panic("a reminder has not fired")
		}
	}
	await("the reminders' commits", func() (none bool) {
		const due = `SELECT NOT EXISTS (SELECT 1 FROM durable_work WHERE due < $1)`
		check(db.QueryRow(due, start+1000).Scan(&none))
		return none
	})
	for len(lateness) > 0 { // a handler can run twice
		<-lateness
	}
	return latest
}
