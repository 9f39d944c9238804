package main

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"
)

// gigabit is the rate of each of a node's two NICs that gives it 1 Gbit/s.
const gigabit = 1_000_000_000 / 8 / 2

// seriesCheck is a speed check of several versions on fast links. floors has the limit of each version's time, against one get.
type seriesCheck struct {
	speedCheck
	links  links
	pause  time.Duration
	floors []float64
}

// check judges each version by its median over several runs, since the order in which goroutines run changes a time by a tenth or more.
// No single run may exceed the floor by half.
func (s seriesCheck) check(t *testing.T) {
	const runs = 5
	one := s.links.oneGet(t)
	versions := make([][runs]time.Duration, len(s.floors))
	for run := range runs {
		for i, took := range s.links.broadcast(t, s.speedCheck, one, len(s.floors), s.pause) {
			versions[i][run] = took
		}
	}
	for i, took := range versions {
		slices.Sort(took[:])
		name := fmt.Sprintf("%s, version %d", s.name, i+1)
		checkTime(t, name, took[runs/2], one, s.floors[i])
		checkTime(t, name+", slowest", took[runs-1], one, 1.5*s.floors[i])
	}
}

func seriesChecks(roundTrip time.Duration) (checks []seriesCheck) {
	add := func(c speedCheck, size, gigabits int, pause time.Duration, floors ...float64) {
		c.name, c.members = fmt.Sprintf("%dM-%dG-%s", size>>20, gigabits, c.name), cmp.Or(c.members, 8)
		checks = append(checks, seriesCheck{c, links{size, gigabits * gigabit, roundTrip, 2}, pause, floors})
	}
	add(speedCheck{name: "healthy"}, 64<<20, 1, 0, 1.2)
	add(speedCheck{name: "healthy"}, 64<<20, 10, 0, 1.3)
	add(speedCheck{name: "healthy"}, 64<<20, 100, 0, 1.5)
	// A healthy group takes up to 3.2 times one get of 1 MiB, and one that waits for its victim 10 times or more.
	for _, victim := range []int{1, 2, 5, 8} {
		of := func(name string, c speedCheck) speedCheck {
			c.name, c.victims = fmt.Sprintf("%s-%d", name, victim), []int{victim}
			return c
		}
		add(of("crawling", speedCheck{fault: crawl}), 8<<20, 1, 0, 2.5, 2, 2)
		add(of("crawling-paused", speedCheck{fault: crawl}), 8<<20, 1, 10*time.Second, 2.5, 2, 2)
		add(of("slow", speedCheck{fault: slow}), 8<<20, 10, time.Second, 3, 3, 3)
		add(of("slow", speedCheck{fault: slow}), 1<<20, 1, time.Second, 5, 5, 5)
		add(of("slow-sender", speedCheck{fault: slowSender}), 1<<20, 1, time.Second, 5, 5, 5)
		add(of("isolated", speedCheck{fault: isolate}), 1<<20, 1, 5*time.Second, 5, 5, 5)
	}
	pair := speedCheck{name: "pair-slow", fault: slow, victims: []int{2}, members: 2}
	add(pair, 1<<20, 1, time.Second, 3, 3, 3)
	add(pair, 16<<20, 1, time.Second, 2, 2, 2)
	add(speedCheck{name: "two-slow", fault: slow, victims: []int{4, 5}}, 2<<20, 1, time.Second, 3, 3, 3)
	add(speedCheck{name: "two-slow-senders", fault: slowSender, victims: []int{4, 8}}, 2<<20, 1, time.Second, 3, 3, 3)
	return checks
}
