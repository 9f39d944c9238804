package main

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/test/releases/internal/program"
	"railyard/test/releases/internal/world"
)

const ms = time.Millisecond

// twoFlows has a flood on a link of 1 MiB/s, and ten small requests of another peer.
func twoFlows() *program.Program {
	peer := program.Node{Delay: ms, Rate: program.MiB, Fate: program.Stays}
	return &program.Program{Scale: 32, Rails: 1,
		Nodes:   []program.Node{{Fate: program.Stays}, peer, peer},
		Targets: []program.Target{{Behavior: program.Fast, Actors: 1}, {Behavior: program.Fast, Actors: 1}},
		Flows: []program.Flow{
			{Group: 0, From: 1, To: 0, Op: program.Post, Size: 16 * program.KiB, Rounds: 1000, Burst: 1, Flood: true},
			{Group: 1, From: 2, To: 1, Op: program.Request, Size: 100, Rounds: 10, Burst: 1, Gap: 200 * ms},
		}}
}

func perfect() world.Result {
	return world.Result{Heap: 4 * program.MiB, Flows: []world.Outcome{
		{Done: world.Progress{Bytes: 10 * program.MiB}},
		{Done: world.Progress{Worst: 10 * ms, Median: 2 * ms}},
	}}
}

func faults(found []finding) (list []fault) {
	for _, f := range found {
		list = append(list, f.fault)
	}
	return list
}

func TestEachFaultIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		change         func(*world.Result)
		alone, against []fault
	}{
		"nothing":               {func(*world.Result) {}, nil, nil},
		"a lost request":        {func(r *world.Result) { r.Flows[1].Lost = 1 }, []fault{loses}, []fault{loses}},
		"a third of the link":   {func(r *world.Result) { r.Flows[0].Done.Bytes /= 3 }, []fault{starved}, []fault{starved}},
		"45 % of the release's": {func(r *world.Result) { r.Flows[0].Done.Bytes = 4600 * program.KiB }, nil, []fault{starved}},
		"one short stall":       {func(r *world.Result) { r.Flows[1].Done.Worst = time.Second }, nil, nil},
		"one long stall":        {func(r *world.Result) { r.Flows[1].Done.Worst = 2 * time.Second }, []fault{late}, []fault{late}},
		"always a little late":  {func(r *world.Result) { r.Flows[1].Done.Median = 100 * ms }, nil, []fault{late}},
		"a large heap":          {func(r *world.Result) { r.Heap = 20 * program.MiB }, nil, []fault{bloated}},
	} {
		got := perfect()
		c.change(&got)
		assert.Equal(t, c.alone, faults(judge(twoFlows(), got, nil)), "%s, against the ideal", name)
		assert.Equal(t, c.against, faults(judge(twoFlows(), got, []baseline{{"old", perfect()}})), "%s, against a release", name)
	}
}

func TestAnExceptionCoversOnlyItsOwnFlow(t *testing.T) {
	got := perfect()
	got.Flows[0].Lost, got.Flows[1].Lost = 1, 1
	for name, change := range map[exception]func(*program.Program){
		peerFails:     func(p *program.Program) { p.Nodes[1].Fate = program.Crashes },
		causesBacklog: func(p *program.Program) { p.Targets[0].Behavior = program.Stuck },
	} {
		p := twoFlows()
		change(p)
		assert.Equal(t, name, model{p}.exception(&p.Flows[0]))
		found := judge(p, got, []baseline{{oldest, perfect()}})
		require.Len(t, found, 1, name)
		assert.Equal(t, 1, found[0].flow, name)
	}
}

func TestOnlyADeadPeerIsExcusedAgainstLaterReleases(t *testing.T) {
	p, got := twoFlows(), perfect()
	p.Targets[0].Behavior, got.Flows[0].Lost = program.Stuck, 1
	assert.Equal(t, []fault{loses}, faults(judge(p, got, []baseline{{oldest, perfect()}, {"later", perfect()}})))

	p = twoFlows()
	p.Nodes[1].Fate, p.Nodes[1].At = program.Crashes, 2*time.Second
	assert.Equal(t, []fault{loses}, faults(judge(p, got, nil)), "its first second is judged")
}

func TestAJobIsJudgedWhenItShutsDown(t *testing.T) {
	p, got := twoFlows(), perfect()
	p.Nodes[1].Fate, p.Targets[0].Behavior, p.Targets[0].Rate = program.ShutsDown, program.Slow, 64*program.KiB
	got.Flows[0].Lost, got.Flows[0].Stranded = 1, 1
	assert.Equal(t, []fault{strands}, faults(judge(p, got, nil)))
	p.Targets[0].Behavior = program.Stuck
	assert.Empty(t, judge(p, got, nil))
	got.Flows[0].Shutdown = 30 * time.Second
	assert.Equal(t, []fault{lingers}, faults(judge(p, got, nil)))
}

func TestAnOldNodesFaultExcusesOnlyItsFlows(t *testing.T) {
	p, bad := twoFlows(), perfect()
	bad.Flows[0].Lost, bad.Flows[1].Lost = 1, 1
	p.Nodes[1].Old = true
	found := judgeMixed(p, bad, []baseline{{"old", bad}})
	require.Len(t, found, 1)
	assert.Equal(t, 1, found[0].flow)
	assert.Len(t, judgeMixed(p, bad, []baseline{{"old", perfect()}}), 2)
}

func TestTheManualListsTheExceptions(t *testing.T) {
	page, err := os.ReadFile("../../docs/compatibility.md")
	require.NoError(t, err)
	for _, e := range []exception{peerFails, causesBacklog, memoryHeld, olderRivals, beyondShare} {
		assert.Contains(t, string(page), "\n| "+string(e)+" | ")
	}
}

func TestSeedsCoverTheTraits(t *testing.T) {
	seen := make(map[any]bool)
	fewest, most, flows, judged := 1000, 0, 0, 0
	for seed := range uint64(300) {
		p := program.Generate(seed)
		require.Equal(t, p, program.Generate(seed))
		fewest, most, seen[p.Scale] = min(fewest, len(p.Nodes)-1), max(most, len(p.Nodes)-1), true
		for i := range p.Flows {
			f := &p.Flows[i]
			seen[f.Op], seen[p.Targets[f.To].Behavior], seen[p.Peer(f).Fate] = true, true, true
			seen[p.Targets[p.Targets[f.To].Next].Behavior] = true
			if flows++; (model{p}).exception(f) != peerFails {
				judged++
			}
		}
	}
	for _, trait := range []any{1, 32,
		program.Post, program.Send, program.Try, program.Async, program.Request, program.Stream, program.Put,
		program.Flush, program.Fence, program.Spawned, program.Call, program.Future, program.Defers, program.Stalls, program.Restarts,
		program.Fast, program.Slow, program.Stuck, program.Routed, program.Pooled, program.Forwards, program.Calls, program.Waits,
		program.Stays, program.Exits, program.ShutsDown, program.Crashes, program.Freezes, program.Pauses,
	} {
		assert.True(t, seen[trait], "no seed has %v", trait)
	}
	assert.InDelta(t, 2, fewest, 1)
	assert.InDelta(t, 145, most, 5)
	assert.Greater(t, judged, flows*9/10)
}
