package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"railyard/rail/railtest"
)

// maxCrashLines is how many warnings a crash may cost each survivor.
const maxCrashLines = 8

var siteEpisodes = []func(*site){
	(*site).deploy, (*site).runJobs, (*site).crashAndReuse, (*site).crashForGood, (*site).strand, (*site).strand,
	(*site).changeTimeout, (*site).unplugBriefly,
	(*site).dialOut,
}

// runSite plays one history at a site.
func (w *world) runSite(t *testing.T) {
	w.size = 3 + 2*w.rand.IntN(2)
	s := newSite(t, w)
	s.startProduction()
	for range episodes {
		siteEpisodes[s.rand.IntN(len(siteEpisodes))](s)
		s.mend()
		s.settle()
	}
}

func (s *site) startProduction() {
	for range s.size {
		s.start(role{cluster: production})
	}
	s.start(role{cluster: production, client: true})
	s.settle()
}

func (s *site) members() []*process { return s.running(production, false) }

func (s *site) callers() []*process { return append(s.members(), s.running(production, true)...) }

func (s *site) anyMember() *process {
	members := s.members()
	return members[s.rand.IntN(len(members))]
}

// settle waits until all list exactly the running members, and the last episode has no more effect.
func (s *site) settle() {
	s.awaitMembers(repairLimit)
	s.requireService(repairLimit, s.callers())
	time.Sleep(2 * timeout)
	s.awaitMembers(repairLimit)
	s.takeWarnings()
}

func (s *site) awaitMembers(limit time.Duration) {
	differs := func(p *process) bool {
		state := p.Snapshot().Cluster
		return state.Members != len(s.members()) || state.Answering != state.Members
	}
	for began := time.Now(); slices.ContainsFunc(s.callers(), differs); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > limit {
			s.fail("agreement", "the members do not agree after %v", limit)
		}
	}
}

func (s *site) requireNoWarning() {
	if warnings := s.takeWarnings(); len(warnings) > 0 {
		s.fail("warning", "a healthy history has logged %s", strings.Join(warnings, ""))
	}
}

// deploy replaces members, each at another address. The client must learn of each leave at once.
func (s *site) deploy() {
	for range 2 {
		leaver := s.anyMember()
		var watching sync.WaitGroup
		watching.Go(func() { s.requireGoodbye(leaver) })
		s.stop(leaver)
		watching.Wait()
		s.awaitMembers(100 * time.Millisecond)
		s.start(role{cluster: production})
		s.awaitMembers(timeout)
		s.requireService(0, s.callers())
	}
	time.Sleep(2 * timeout)
	s.requireNoWarning()
}

// requireGoodbye requires that the clients drop a leaver as soon as it drops itself, and not only after their next ping.
func (s *site) requireGoodbye(leaver *process) {
	for leaver.Snapshot().Cluster.HasQuorum {
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(100 * time.Millisecond)
	for _, client := range s.running(production, true) {
		if client.Snapshot().Cluster.Members == s.size {
			s.fail("goodbye", "host %d still lists host %d, which has left", client.Index, leaver.Index)
		}
	}
}

// job runs a client that makes one call, at an address that no process has had.
func (s *site) job(name string) {
	s.renamed = name
	p := s.start(role{cluster: production, client: true})
	s.renamed = ""
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := s.ask(ctx, p, s.rand.IntN(grains)); err != nil {
		s.fail("job", "its call has failed: %v", err)
	}
	time.Sleep(s.between(0, 900*time.Millisecond))
	if sessions := len(p.Snapshot().Endpoints); sessions > s.size {
		s.fail("job", "it has sessions with %d nodes, although there are %d members", sessions, s.size)
	}
	s.stop(p)
}

// runJobs requires that jobs leave no trace, even if a member leaves right after them.
func (s *site) runJobs() {
	prefix := fmt.Sprint("job", s.rand.Uint32(), "-")
	for i := range 3 + s.rand.IntN(10) {
		s.job(fmt.Sprint(prefix, i))
	}
	s.stop(s.anyMember())
	s.start(role{cluster: production})
	time.Sleep(2 * timeout)
	if dials := s.dialsTo(prefix); dials > 0 {
		s.fail("trace of a job", "the members have dialed jobs %d times", dials)
	}
	s.requireNoWarning()
}

// crashAndReuse gives a crashed member's address to another cluster or to a job, and replaces the member.
func (s *site) crashAndReuse() {
	victim, began := s.anyMember(), time.Now()
	s.crash(victim)
	time.Sleep(s.between(0, 4*time.Second))
	stranger := s.start([]role{{cluster: staging}, {cluster: staging}, {cluster: production, client: true}}[s.rand.IntN(3)])
	s.start(role{cluster: production})
	s.requireService(3*timeout-time.Since(began), s.callers())
	s.awaitMembers(3 * timeout)
	time.Sleep(4 * timeout)
	lines := s.takeWarnings()
	for _, p := range s.members() {
		mark := fmt.Sprintf(" node=%d ", p.Index)
		own := slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return !strings.Contains(l, mark) })
		if text := strings.Join(own, ""); len(own) > maxCrashLines || strings.Contains(text, "Quorum is not more") {
			s.fail("warning", "a crash has cost host %d these lines:\n%s", p.Index, text)
		}
	}
	s.stop(stranger)
	if stranger.client { // memberlist has taken it for the member, and gossips to the dead for half a minute
		time.Sleep(40 * time.Second)
	}
	time.Sleep(timeout)
	before := s.dialsTo(victim.Address())
	time.Sleep(2 * timeout)
	if s.dialsTo(victim.Address()) > before {
		s.fail("trace of a member", "the members still call host %d, where they have met a stranger", victim.Index)
	}
}

// crashForGood requires that a removed member is no lost peer, if nobody takes its address.
func (s *site) crashForGood() {
	victim := s.anyMember()
	s.crash(victim)
	s.awaitMembers(3 * timeout)
	time.Sleep(2 * timeout)
	for _, p := range s.members() {
		if slices.Contains(p.Snapshot().LostPeers, victim.Address()) {
			s.fail("lost peer", "host %d reports host %d, although the cluster has removed it", p.Index, victim.Index)
		}
	}
	s.start(role{cluster: production})
}

// strand leaves a member too few others for a quorum, although some nodes still reach it. Its links fail both ways or one way, or
// deliver late.
func (s *site) strand() {
	victim := s.anyMember()
	rest := slices.DeleteFunc(s.members(), func(p *process) bool { return p == victim })
	fault := s.rand.IntN(4)
	s.note([]string{"pairs", "one-way-out", "one-way-in", "late"}[fault], victim.Index)
	delay := s.between(2*time.Second, 3*time.Second)
	for _, other := range rest[s.rand.IntN(s.quorum()-1):] {
		s.wires(victim, other, func(w railtest.Wire) {
			if fault == 3 {
				w.Delay(railtest.Both, delay)
			} else {
				w.BlackHole([]railtest.Direction{railtest.Both, railtest.Forth, railtest.Back}[fault])
			}
		})
	}
	s.outlast(3*timeout, victim)
}

// outlast requires that the others serve all grains soon after a member has lost its quorum, and go on doing so.
func (s *site) outlast(limit time.Duration, victim *process) {
	callers := slices.DeleteFunc(s.callers(), func(p *process) bool { return p == victim })
	for began := time.Now(); time.Since(began) < limit; time.Sleep(time.Second) {
		s.requireService(limit-time.Since(began), callers)
	}
	for range 3 {
		s.requireService(0, callers)
		time.Sleep(3 * time.Second)
	}
}

// changeTimeout gives one member and a client another Timeout, and cuts off a member of either kind.
func (s *site) changeTimeout() {
	other := []time.Duration{time.Second, 3 * time.Second, 12 * time.Second, 20 * time.Second}[s.rand.IntN(4)]
	s.stop(s.anyMember())
	changed := s.start(role{cluster: production, timeout: other})
	client := s.start(role{cluster: production, client: true, timeout: time.Second})
	s.awaitMembers(repairLimit)
	s.requireService(timeout, s.callers())
	s.requireKeptThrough(client, 3*time.Second)
	s.stop(client)
	victim := changed
	if s.rand.IntN(3) == 0 {
		victim = s.anyMember()
	}
	s.partition([]int{victim.Index})
	s.outlast(3*max(other, timeout), victim)
	s.mend()
	s.awaitMembers(2 * repairLimit)
	s.stop(changed)
	s.start(role{cluster: production})
}

func (s *site) quorumLosses() (sum uint64) {
	for _, p := range s.members() {
		sum += p.Snapshot().Cluster.QuorumLosses
	}
	return sum
}

// requireKeptThrough cuts a client off from one member for a while, which must not cost that its quorum.
func (s *site) requireKeptThrough(client *process, cut time.Duration) {
	before := s.quorumLosses()
	s.Separate(client.Index, s.anyMember().Index)
	time.Sleep(cut)
	s.mend()
	time.Sleep(timeout)
	if s.quorumLosses() > before {
		s.fail("stability", "a client has made a member stop its grains")
	}
}

// unplugBriefly takes each member's only working cable away for 2 s.
func (s *site) unplugBriefly() {
	before := s.quorumLosses()
	for _, victim := range s.members() {
		s.mend()
		for _, p := range s.callers() {
			s.Cut(p.Index, 1)
		}
		time.Sleep(s.between(6*time.Second, 7*time.Second))
		s.note("unplug", victim.Index)
		s.Cut(victim.Index, 0)
		time.Sleep(2 * time.Second)
	}
	s.mend()
	time.Sleep(timeout)
	if s.quorumLosses() > before {
		s.fail("stability", "a cut of 2 s has cost a quorum:\n%s", strings.Join(s.takeWarnings(), ""))
	}
}

// dialOut replaces a member by one that only dials out. A new client must reach its grains soon, and again after it was removed.
func (s *site) dialOut() {
	s.stop(s.anyMember())
	hidden := s.start(role{cluster: production, dialsOut: true})
	s.awaitMembers(repairLimit)
	client := s.start(role{cluster: production, client: true})
	s.requireService(2*time.Second, []*process{client})
	s.partition([]int{hidden.Index})
	s.outlast(3*timeout, hidden)
	s.mend()
	s.awaitMembers(2 * repairLimit)
	s.requireService(timeout, []*process{client})
	s.stop(client)
	s.stop(hidden)
	s.start(role{cluster: production})
}

// measureJobs runs a job a second beside three members, and prints what that leaves behind.
func measureJobs(t *testing.T, count int) {
	w := newWorld(1, &totals{faults: make(map[string]int)})
	w.size = 3
	s := newSite(t, w)
	s.startProduction()
	for i := 1; i <= count; i++ {
		began := time.Now()
		s.job(fmt.Sprint("job", i))
		time.Sleep(time.Until(began.Add(time.Second)))
		s.trace.Reset()
		if i%max(count/6, 1) == 0 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			fmt.Printf("after %d jobs: %d dials to jobs, %d warnings, %d KiB of heap\n",
				i, s.dialsTo("job"), len(s.takeWarnings()), m.HeapAlloc>>10)
		}
	}
}
