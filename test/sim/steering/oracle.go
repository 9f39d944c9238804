package steering

import (
	"fmt"
	"time"

	"railyard/test/internal/steergen"
)

const (
	// settle is how long the load runs before it is measured, at the start and after each change.
	settle = 5 * time.Second
	// seedWindow is for how long a generated scenario is measured. In much less time, one retransmission timeout sets a slow load's p99.
	seedWindow = 20 * time.Second
)

// phase is what the load achieved between two changes of the network, and what that is compared with.
type phase struct {
	network steergen.Scenario
	got     result
	// alone is the same load on each rail alone. sum is the bytes per second of plain TCP on all rails, or 0 unless the load is "bulk".
	alone []steergen.Result
	sum   float64
}

// judge runs a scenario, and the references for each of its phases.
func judge(s steergen.Scenario, window time.Duration, verbose bool) (phases []phase) {
	alone, plain := make(map[steergen.Rail]steergen.Result), make(map[steergen.Rail]float64)
	for n, got := range play(s, window, verbose) {
		p := phase{network: s.After(n), got: got}
		for i, r := range p.network.Rails {
			if _, known := alone[r]; !known {
				alone[r] = play(p.network.Alone(i), window, false)[0].Result
				if s.Load == "bulk" {
					plain[r] = plainTCP(p.network.Alone(i), settle, window)
				}
			}
			p.alone, p.sum = append(p.alone, alone[r]), p.sum+plain[r]
		}
		phases = append(phases, p)
	}
	return phases
}

// play returns a measurement from before the first change, and one from after each.
func play(s steergen.Scenario, window time.Duration, verbose bool) (results []result) {
	w := newWorld(s)
	var trace func()
	if verbose {
		trace = func() { fmt.Println(w) }
	}
	for n := 0; ; n++ {
		w.run(settle, trace)
		if results = append(results, w.measure(window, trace)); n == len(s.Changes) {
			return results
		}
		w.planes[s.Changes[n].Rail].Rail = s.Changes[n].To
	}
}

// plainTCP returns the bytes per second that the first rail delivers if each sender has one connection that never runs out of data.
func plainTCP(s steergen.Scenario, settle, window time.Duration) float64 {
	w, _ := newNetwork(s)
	var receivers []*socket
	for range s.Senders {
		near, far := w.planes[0].connect()
		near.write(1 << 50)
		receivers = append(receivers, far)
	}
	received := func() (n int64) {
		for _, r := range receivers {
			n += r.received
		}
		return n
	}
	w.runFor(settle)
	before := received()
	w.runFor(window)
	return float64(received()-before) / window.Seconds()
}

func (p phase) best() steergen.Result { return p.alone[steergen.Best(p.alone)] }

// ofSum compares only the first half of the measurement, so that a rail which comes back late cannot hide in the average.
func (p phase) ofSum() float64 { return p.got.early / p.sum }
