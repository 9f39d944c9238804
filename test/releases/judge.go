package main

import (
	"fmt"
	"slices"
	"time"

	"railyard/test/releases/internal/program"
	"railyard/test/releases/internal/world"
)

const (
	// grace is the delay that is always allowed once: a silent peer may keep its credit for about a second.
	grace = 1500 * time.Millisecond
	// jitter is the delay that every round is allowed besides a round trip.
	jitter = 50 * time.Millisecond
	// handshake is the number of one-way trips before a first message.
	handshake = 8
)

// fault is a kind of finding.
type fault string

const (
	loses   fault = "loses"
	strands fault = "strands"
	lingers fault = "lingers"
	late    fault = "late"
	starved fault = "starved"
	bloated fault = "bloated"
)

// wholeRun as finding.flow is for a finding about no single flow.
const wholeRun = -1

// finding is a flow that fares worse than the ideal or a release.
type finding struct {
	flow  int
	fault fault
	text  string
}

// baseline is the result of a release.
type baseline struct {
	name string
	world.Result
}

// judge compares a result with the ideal, and with each baseline. It reports a flow's fault once.
func judge(p *program.Program, got world.Result, baselines []baseline) (found []finding) {
	for i := range p.Flows {
		f := &p.Flows[i]
		t := trial{Flow: f, index: i, ideal: model{p}.ideal(f), delay: p.Peer(f).Delay, got: got.Flows[i]}
		if t.excuse == peerFails {
			continue
		}
		t.progresses = !blocked(&p.Targets[f.To])
		list := t.againstIdeal()
		t.timesOut = !t.lossless && slices.ContainsFunc(baselines, func(b baseline) bool { return b.Flows[i].Lost > 0 })
		t.timesOut = t.timesOut || t.excuse != "" && groupLoses(p, f, baselines)
		for _, b := range baselines {
			if len(list) == 0 && (t.excuse == "" || b.name != oldest) {
				list = t.against(b.name, b.Flows[i])
			}
		}
		found = append(found, list...)
	}
	// Only the oldest release counts: v0.3.0 may hold less because it has refused messages.
	if len(baselines) > 0 && got.Heap > baselines[0].Heap+max(baselines[0].Heap, p.MaxMemory())/2 {
		found = append(found, finding{wholeRun, bloated,
			fmt.Sprintf("the nodes hold %s, and %s in %s", program.Size(got.Heap), program.Size(baselines[0].Heap), baselines[0].name)})
	}
	return found
}

// groupLoses reports whether a flow's group loses messages in some release. Which of its flows meet a full budget is a matter of timing.
func groupLoses(p *program.Program, f *program.Flow, baselines []baseline) bool {
	for i := range p.Flows {
		if p.Flows[i].Group == f.Group && slices.ContainsFunc(baselines, func(b baseline) bool { return b.Flows[i].Lost > 0 }) {
			return true
		}
	}
	return false
}

// trial is the judgment of one flow.
type trial struct {
	*program.Flow
	ideal
	index int
	delay time.Duration
	got   world.Outcome
	// timesOut says that the flow's plain sends outlast SendWait in some release. How many do is then a matter of timing.
	timesOut bool
	// progresses says that its target is not stuck.
	progresses bool
}

func (t *trial) progress(o world.Outcome) world.Progress {
	if t.backlog {
		return o.Arrived
	}
	return o.Done
}

func (t *trial) finding(kind fault, format string, args ...any) []finding {
	return []finding{{t.index, kind, fmt.Sprintf("flow %d ", t.index) + fmt.Sprintf(format, args...)}}
}

func (t *trial) againstIdeal() []finding {
	got := t.progress(t.got)
	switch limit := 2*t.round + handshake*t.delay + t.slack; {
	case t.progresses && t.got.Stranded > 0:
		return t.finding(strands, "loses %d messages whose sends had returned: %s", t.got.Stranded, t.got.Cause)
	case t.shutdown != 0 && t.got.Shutdown > t.shutdown+grace:
		return t.finding(lingers, "takes %v to shut down beside a stuck actor", round(t.got.Shutdown))
	case !t.healthy || t.excuse != "":
	case t.lossless && t.got.Lost > 0:
		return t.finding(loses, "is healthy, and loses %d messages: %s", t.got.Lost, t.got.Cause)
	case t.Flood && got.Bytes+t.Size*t.Burst < t.bytes/2:
		return t.finding(starved, "moves %s of a fair share of %s", program.Size(got.Bytes), program.Size(t.bytes))
	case !t.Flood && got.Worst > limit:
		return t.finding(late, "takes %v for a round that should take %v", round(got.Worst), round(t.round))
	}
	return nil
}

func (t *trial) against(name string, old world.Outcome) []finding {
	got, was := t.progress(t.got), t.progress(old)
	switch {
	case t.got.Lost > old.Lost && (t.lossless || !t.timesOut && t.round < time.Second):
		return t.finding(loses, "loses %d messages, and %d in %s: %s", t.got.Lost, old.Lost, name, t.got.Cause)
	case t.Flood:
		// What a release gave beyond the fair share, it took from other flows or buffered.
		limit := min(was.Bytes, t.bytes*3/2)
		if t.backlog {
			limit = min(was.Bytes, t.bytes)
		}
		if got.Bytes+t.Size*t.Burst < limit/2 {
			return t.finding(starved, "moves %s, and %s in %s", program.Size(got.Bytes), program.Size(was.Bytes), name)
		}
	case old.Lost > 0:
	case got.Worst > 2*max(was.Worst, t.fairRound())+t.slack:
		return t.finding(late, "takes %v for a round, and %v in %s", round(got.Worst), round(was.Worst), name)
	case t.Rounds >= 5 && t.slack == grace && got.Median > 2*max(was.Median, t.fairRound())+2*t.delay+jitter:
		return t.finding(late, "takes %v for most rounds, and %v in %s", round(got.Median), round(was.Median), name)
	}
	return nil
}

// fairRound is the time below which a release was fast only because it buffered what a slow target had not taken.
func (t *trial) fairRound() time.Duration {
	if t.backlog {
		return t.round
	}
	return 0
}

func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

// judgeMixed judges a run in which some nodes have the release of the last baseline. New nodes cannot mend the faults that it has among
// its own: a flow to or from an old node is excused if its group fails there too.
func judgeMixed(p *program.Program, got world.Result, baselines []baseline) []finding {
	last := len(baselines) - 1
	known := judge(p, baselines[last].Result, baselines[:last])
	old := baselines[last]
	old.Heap = max(old.Heap, baselines[0].Heap)
	return slices.DeleteFunc(judge(p, got, []baseline{old}), func(f finding) bool {
		if f.flow == wholeRun {
			return false
		}
		flow := &p.Flows[f.flow]
		if old.name == oldest && (model{p}).hasOlderRivals(flow) {
			return true
		}
		if f.fault == loses && (model{p}).exception(flow) != "" && groupLoses(p, flow, baselines) {
			return true
		}
		return (p.Nodes[0].Old || p.Peer(flow).Old) &&
			slices.ContainsFunc(known, func(k finding) bool { return k.flow != wholeRun && p.Flows[k.flow].Group == flow.Group })
	})
}
