package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"railyard/test/lab"
)

type actionKind int

const (
	cutRail actionKind = iota + 1
	healRail
	pauseNode
	resumeNode
	killNode
	restartNode
)

var actionNames = [...]string{
	cutRail: "cut", healRail: "heal", pauseNode: "pause", resumeNode: "resume", killNode: "kill", restartNode: "start",
}

func (d actionKind) String() string { return actionNames[d] }

// action is one step of a script.
type action struct {
	at   time.Duration // since the round began
	do   actionKind
	rail int     // cutRail and healRail
	node int     // the others
	cut  lab.Cut // cutRail
}

func (a action) String() string {
	switch a.do {
	case cutRail:
		return fmt.Sprintf("%6.2f s cut rail %d: %s at %s", a.at.Seconds(), a.rail, a.cut.Kind, a.cut.Where)
	case healRail:
		return fmt.Sprintf("%6.2f s heal rail %d", a.at.Seconds(), a.rail)
	default:
		return fmt.Sprintf("%6.2f s %s node %d", a.at.Seconds(), a.do, a.node)
	}
}

// layout describes the nodes and rails that a script applies to.
type layout struct {
	nodes, rails int
	rate         int64 // of a rail, in bits per second
	cuts         []lab.Kind
}

// The faults of a lab's links. A link through user space has no NIC whose rate can be shaped, and no carrier to lose.
var (
	linkCuts = []lab.Kind{lab.LinkDown, lab.BlackHole, lab.OneWay, lab.Reset, lab.SwallowedReset, lab.Loss, lab.Slow, lab.Flap,
		lab.AddressRemoved, lab.Narrow, lab.Poisoned}
	wireCuts = []lab.Kind{lab.BlackHole, lab.OneWay, lab.Reset, lab.SwallowedReset, lab.Loss, lab.Delay}
)

// Durations and probabilities of faults.
const (
	shortestCut = 300 * time.Millisecond
	longestCut  = 5 * time.Second
	// minRest is the shortest time between two cuts of a rail, which lets it rejoin.
	minRest                 = 1500 * time.Millisecond
	maxRest                 = 4 * time.Second
	pauseChance, killChance = 0.5, 0.6
	// A stall is long enough for a recall, and mostly too short for a failover. The connection then delivers what it has held.
	shortestStall, longestStall = 15 * time.Millisecond, 80 * time.Millisecond
)

// script returns a round's actions in order. It repairs every fault before the round ends.
func script(rng *rand.Rand, w layout, length time.Duration) []action {
	var actions []action
	for rail := range w.rails {
		actions = append(actions, cuts(rng, w, rail, length)...)
	}
	stopped := -1
	if rng.Float64() < pauseChance {
		stopped = rng.IntN(w.nodes)
		from := between(rng, 0, length/2)
		actions = append(actions, action{at: from, do: pauseNode, node: stopped},
			action{at: min(from+between(rng, 500*time.Millisecond, 6*time.Second), length), do: resumeNode, node: stopped})
	}
	// Node 0 is never killed: its usage is compared over the whole run. Neither is the paused node, which has a resume to come.
	if rng.Float64() < killChance {
		if node := 1 + rng.IntN(w.nodes-1); node != stopped {
			from := between(rng, length/10, length*6/10)
			actions = append(actions, action{at: from, do: killNode, node: node},
				action{at: from + between(rng, 100*time.Millisecond, 2*time.Second), do: restartNode, node: node})
		}
	}
	slices.SortStableFunc(actions, func(a, b action) int { return int(a.at - b.at) })
	return actions
}

// cuts returns the alternating cuts and repairs of one rail.
func cuts(rng *rand.Rand, w layout, rail int, length time.Duration) []action {
	var actions []action
	for at := between(rng, 0, maxRest); at+shortestCut < length; {
		heal := min(at+between(rng, shortestCut, longestCut), length)
		actions = append(actions, action{at: at, do: cutRail, rail: rail, cut: anyCut(rng, w)}, action{at: heal, do: healRail, rail: rail})
		at = heal + between(rng, minRest, maxRest)
		actions = append(actions, stalls(rng, rail, heal+minRest, min(at, length))...)
	}
	return actions
}

// stalls returns brief silences of one rail between two times.
func stalls(rng *rand.Rand, rail int, from, to time.Duration) []action {
	var actions []action
	for at := from; at+longestStall < to; at += between(rng, 2*longestStall, time.Second) {
		cut := lab.Cut{Kind: []lab.Kind{lab.BlackHole, lab.OneWay}[rng.IntN(2)], Where: lab.Side(rng.IntN(2))}
		actions = append(actions, action{at: at, do: cutRail, rail: rail, cut: cut},
			action{at: at + between(rng, shortestStall, longestStall), do: healRail, rail: rail})
	}
	return actions
}

func anyCut(rng *rand.Rand, w layout) lab.Cut {
	c := lab.Cut{Kind: w.cuts[rng.IntN(len(w.cuts))], Where: lab.Side(rng.IntN(2))}
	switch c.Kind {
	case lab.Loss:
		c.Percent = 1 + 39*rng.Float64()
	case lab.Slow:
		c.Rate = int64(float64(w.rate) * (0.005 + 0.2*rng.Float64()))
	case lab.Delay:
		c.Delay = between(rng, time.Millisecond, 200*time.Millisecond)
	case lab.Flap:
		c.Down, c.Up = between(rng, 20*time.Millisecond, 500*time.Millisecond), between(rng, 20*time.Millisecond, 500*time.Millisecond)
	case lab.Narrow:
		c.MTU = 600 + rng.IntN(800)
	default: // the others have no parameter
	}
	return c
}

func between(rng *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(rng.Int64N(int64(high-low)+1))
}

// scriptOf returns the script of a round. It depends only on its arguments.
func scriptOf(seed uint64, round int, w layout, length time.Duration) []action {
	return script(rand.New(rand.NewPCG(seed, uint64(round))), w, length)
}

// pairsOf returns the pairs of nodes on different hosts. Nodes with even numbers are on host A.
func pairsOf(nodes int) [][2]int {
	var all [][2]int
	for i := range nodes {
		for k := i + 1; k < nodes; k++ {
			if (i+k)%2 == 1 {
				all = append(all, [2]int{i, k})
			}
		}
	}
	return all
}
