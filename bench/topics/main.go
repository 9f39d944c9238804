// Command topics measures publish/subscribe in three processes: on Railyard with protoactor's calls and with package topic, on
// protoactor's own cluster, and on NATS core, whose broker is in the first process.
//
//	go run -C bench ./topics [--rounds 3] [--time 1s] [--contenders rails,typed,proto,nats] [--against PROGRAM]
//
// 16 goroutines in each process publish 200 bytes, and wait for the topic's or the broker's confirmation. The subscribers are spread over
// the processes. A publication counts once all its subscribers have handled it. The delay is that of one publication at a time, from one
// process to another. Each measurement has fresh processes with 256 MiB of live heap, the contenders take turns, and a figure is the median
// of the rounds.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"railyard/internal/support/child"
	"railyard/internal/support/ports"
)

const members = 3

var (
	rounds     = flag.Int("rounds", 3, "measurements of each contender")
	least      = flag.Duration("time", time.Second, "the least time of each load")
	contenders = flag.String("contenders", "rails,typed,proto,nats", "what to measure")
	other      = flag.String("against", "", "also measure this program, built from another release without typed.go")
	many       = flag.Int("many", 1000, "the topics, or the subscribers, of a wide load")

	contender = flag.String("contender", "", "internal: what this process runs")
	index     = flag.Int("member", 0, "internal: which member it is")
)

func main() {
	flag.Parse()
	var err error
	switch {
	case min(*rounds, *many) < 1 || *least <= 0:
		log.Fatal("topics: --rounds, --many and --time must be positive")
	case *contender == "":
		err = compare()
	default:
		err = serve(flag.Args())
	}
	if err != nil {
		log.Fatal("topics: ", err)
	}
}

func compare() error {
	sides := strings.Split(*contenders, ",")
	if *other != "" {
		sides = append(sides, "against")
	}
	figures := make([][][]float64, len(sides))
	for round := range *rounds {
		for turn := range sides {
			i := (round + turn) % len(sides)
			row, err := measure(sides[i])
			if err != nil {
				return fmt.Errorf("%s: %w", sides[i], err)
			}
			figures[i] = append(figures[i], row)
		}
	}
	fmt.Printf("%-42s", "")
	for _, side := range sides {
		fmt.Printf("%10s", side)
	}
	for line, label := range labels() {
		fmt.Printf("\n%-42s", label)
		for _, rows := range figures {
			var values []float64
			for _, row := range rows {
				values = append(values, row[line])
			}
			fmt.Printf("%10.0f", slices.Sorted(slices.Values(values))[(len(values)-1)/2])
		}
	}
	fmt.Println()
	return nil
}

// shapes returns the loads, as topics and subscribers of each.
func shapes() []order {
	return []order{{Topics: 1, Each: 1}, {Topics: 1, Each: *many}, {Topics: *many, Each: 1}}
}

func labels() (all []string) {
	for _, s := range shapes() {
		shape := fmt.Sprint(s.Topics, " x ", s.Each)
		all = append(all, shape+", publications a second", shape+", us of CPU for each")
	}
	return append(all, "delay, us", fmt.Sprint("subscribing ", *many, ", ms of CPU"), fmt.Sprint("subscribing ", 10**many, ", ms of CPU"))
}

// site is the three processes of one measurement.
type site []*child.Process

// measure returns a figure for each label.
func measure(side string) (row []float64, err error) {
	free, err := ports.Free(members)
	if err != nil {
		return nil, err
	}
	program, s := child.Program{Stderr: os.Stderr}, site{}
	if side == "against" {
		program.Path, side = *other, "rails"
	}
	for i := range members {
		program.Args = []string{"--contender", side, fmt.Sprint("--member=", i)}
		for j, at := range free {
			program.Args = append(program.Args, fmt.Sprintf("127.0.0.%d:%d", 10+41*j, at.Port())) // similar addresses get uneven shares
		}
		p, err := program.Start()
		if err != nil {
			return nil, err
		}
		defer p.Kill()
		s = append(s, p)
	}
	do := func(verb string, o order) (sum result) {
		if o.Verb = verb; err == nil {
			sum, err = s.order(o)
		}
		return sum
	}
	do("start", order{})
	for i, o := range shapes() {
		o.Name, o.Count = fmt.Sprint("load", i), publishers
		do("subscribe", o)
		for warm := false; err == nil; {
			began := time.Now()
			used := do("publish", o).CPU
			took := time.Since(began)
			if count := float64(members * o.Count); warm && took >= *least {
				row = append(row, count/took.Seconds(), float64(used.Microseconds())/count)
				break
			}
			warm = warm || members*o.Count >= o.Topics
			o.Count = max(publishers, int(float64(o.Count)*min(4, 1.5*least.Seconds()/took.Seconds())))
			if !warm {
				o.Count = max(o.Count, o.Topics)
			}
		}
	}
	lone := order{Name: "lone", Topics: 1, Each: 1, Count: min(200, *many)}
	do("subscribe", lone)
	row = append(row, float64(do("delay", lone).Delay.Microseconds()))
	for _, each := range []int{*many, 10 * *many} {
		row = append(row, float64(do("subscribe", order{Name: fmt.Sprint("crowd", each), Topics: 1, Each: each}).CPU.Milliseconds()))
	}
	return row, err
}

// order has all processes carry out an order, and adds up their results.
func (s site) order(o order) (sum result, err error) {
	var all errgroup.Group
	results := make([]result, len(s))
	for i, p := range s {
		all.Go(func() error {
			if err := json.NewEncoder(p.In).Encode(o); err != nil {
				return err
			}
			return json.NewDecoder(p.Out).Decode(&results[i])
		})
	}
	if err := all.Wait(); err != nil {
		return sum, fmt.Errorf("%+v: %w", o, err)
	}
	for _, r := range results {
		sum.CPU, sum.Delay = sum.CPU+r.CPU, sum.Delay+r.Delay
	}
	return sum, nil
}
