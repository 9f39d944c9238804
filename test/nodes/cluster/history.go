package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	episodes = 3
	// repairLimit is the time after a repair in which the members must agree, and all grains answer.
	repairLimit = 30 * time.Second
	// timeout is the default of membership.Config. A failed member is removed within twice that time, and never after a shorter cut.
	timeout = 5 * time.Second
	// takeoverLimit is the time in which a majority must serve all grains, after the others have become unreachable.
	takeoverLimit = 15 * time.Second
	// stopLimit bounds a planned stop: ShutdownWait for a future that a grain has left unanswered, and the round trips of the goodbye.
	// A slow grain adds its own time.
	stopLimit = 5*time.Second + 10*time.Millisecond
	// troubledStopLimit bounds any stop: 10 s for grains that are not busy, 2.5 s for the goodbye, protoactor's sleep, and shutdownLimit.
	troubledStopLimit = 20 * time.Second
	shutdownLimit     = 5 * time.Second
)

// profile is a mix of episodes, each of which is equally likely.
type profile struct {
	episodes []func(*world)
	// polling replaces package membership by a provider that polls a registry.
	polling bool
	// site replaces the world by a site.
	site bool
	// scaling gives a cluster of any size a Quorum of 2.
	scaling bool
	// moves has 3 or 4 members with a small Window, whose busy grains are only the ordinary ones.
	moves bool
	// logs lets the episodes stall the nodes' logs.
	logs bool
}

var profiles = map[string]profile{
	"": {episodes: []func(*world){
		(*world).planned, (*world).planned, (*world).outage, (*world).outage, (*world).shortCut,
		(*world).mixed, (*world).mixed, (*world).mixed, (*world).busy,
	}},
	"planned":   {episodes: []func(*world){(*world).planned}},
	"busy":      {episodes: []func(*world){(*world).busy}},
	"moves":     {episodes: []func(*world){(*world).busy, (*world).busy, (*world).busy, (*world).deadline}, moves: true},
	"deadlines": {episodes: []func(*world){(*world).deadline}, moves: true},
	"backlogs":  {episodes: []func(*world){(*world).backlogs}, moves: true},
	"logs":      {episodes: []func(*world){withStalledLogs((*world).outage), withStalledLogs((*world).deadline)}, moves: true, logs: true},
	"site":      {site: true},
	"outages":   {episodes: []func(*world){(*world).outage}},
	"cuts":      {episodes: []func(*world){(*world).shortCut}},
	"leaves":    {episodes: []func(*world){func(w *world) { w.leaveAmid(w.pick(w.nodes(true), 1)[0]) }}},
	"restart":   {episodes: []func(*world){(*world).restartAll}},
	"crashes":   {episodes: []func(*world){(*world).crashNewcomers, (*world).crashLoop}, scaling: true},
	"hosts":     {episodes: []func(*world){(*world).loseHosts}, scaling: true},
	"starts":    {episodes: []func(*world){(*world).startInPartition}, scaling: true},
	"shifts":    {episodes: []func(*world){(*world).shift}, scaling: true},
	"polling":   {episodes: []func(*world){(*world).planned, (*world).mixed, (*world).mixed}, polling: true},
	"scaling": {episodes: []func(*world){
		(*world).scale, (*world).scale, (*world).scale, (*world).shift,
		(*world).crashNewcomers, (*world).crashLoop, (*world).loseHosts, (*world).startInPartition, (*world).startInPartition,
	}, scaling: true},
}

// run plays one history. Each episode starts from a healthy cluster, and ends with a repair.
func (w *world) run(t *testing.T) {
	w.size = 3 + w.rand.IntN(5)
	if w.profile.moves {
		w.size = 3 + w.size%2
	}
	w.habits = newHabits(w.rand)
	brief := w.profile.scaling || w.profile.moves // one episode, without visitors
	if w.registry == nil && !brief {
		w.visitors = []int{0, 0, 0, 0, 0, 0, 4, 4, 4, 25, 25, 100}[w.rand.IntN(12)]
	}
	w.build(t)
	w.log("up to %d members, quorum %d, %+v", w.size, w.quorum(), w.habits)
	for _, i := range w.pick(w.nodes(false), w.quorum()+w.rand.IntN(w.size-w.quorum()+1)) {
		w.start(i)
	}
	w.start(w.size)
	w.repair()
	for range episodes {
		w.profile.episodes[w.rand.IntN(len(w.profile.episodes))](w)
		w.repair()
		if brief {
			break
		}
	}
	w.end()
	w.checkSums()
}

func (w *world) repair() {
	w.heal()
	for len(w.nodes(true)) < w.quorum() {
		w.start(w.pick(w.nodes(false), 1)[0])
	}
	began := time.Now()
	members := w.nodes(true)
	if w.registry == nil {
		w.awaitAgreement(repairLimit, members, w.size)
	} else {
		w.awaitAgreement(repairLimit, members) // the client is meant to lag
	}
	w.requireAnswers(began.Add(repairLimit), append(members, w.size))
	w.damaged = false
	w.totals.slowestRepair = max(w.totals.slowestRepair, time.Since(began).Round(time.Millisecond))
}

// requireKept requires that the nodes still have the IDs that they had in the earlier view.
func (w *world) requireKept(earlier []string, nodes []int) {
	for k, view := range w.views(nodes) {
		for _, entry := range earlier {
			if strings.HasPrefix(entry, w.Address(nodes[k], 0)+"=") && !slices.Contains(view, entry) {
				w.fail("stability", "node %d has lost its ID without need", nodes[k])
			}
		}
	}
}

// calm waits until the last episode has no more effect, and returns the members.
func (w *world) calm() []int {
	time.Sleep(callLimit + time.Second)
	members := w.nodes(true)
	w.awaitAgreement(repairLimit, members)
	return members
}

// planned causes what the application must not notice: cut cables, joins and leaves.
func (w *world) planned() {
	stayed := w.calm()
	w.log("planned changes")
	w.setPlanned(time.Now())
	before := w.views(stayed)[0]
	if w.rand.IntN(3) > 0 && w.registry == nil { // a registry has only a member's first address
		w.cut()
	}
	var slowUntil time.Time
	for range 1 + w.rand.IntN(3) {
		time.Sleep(w.between(0, 2*time.Second))
		if w.slow && time.Now().After(slowUntil) && w.rand.IntN(2) == 0 {
			w.startCall(w.members[w.size], slowBlocking)
			w.startCall(w.members[w.size], slowAwaiting)
			time.Sleep(100 * time.Millisecond)
			slowUntil = time.Now().Add(slowTime + time.Second)
		}
		if absent := w.nodes(false); len(absent) > 0 {
			w.start(w.pick(absent, 1)[0])
			w.awaitAgreement(10*time.Second, w.nodes(true))
			continue
		}
		leaver := w.pick(w.nodes(true), 1)
		stayed = except(stayed, leaver)
		w.plannedLeave(leaver[0], max(0, time.Until(slowUntil)))
	}
	time.Sleep(callLimit + time.Second)
	w.requireKept(before, stayed)
	w.requireKeptGrain(time.Now())
	w.requireAnnounced(w.nodes(true))
	w.setPlanned(time.Time{})
}

func (w *world) plannedLeave(i int, slow time.Duration) {
	took, err := w.leave(i)
	w.requireCleanStop(i, took, slow, err)
	w.awaitAgreement(time.Second, w.nodes(true))
}

var lostAtGrain = regexp.MustCompile(
	`^messages that were lost during the shutdown: \d+, the last for "partition-activator/.* \(no_actor\)$`)

// requireCleanStop requires that a member has stopped without an error, and in no more time than its slow grains still needed.
// It may report the last of a grain's unending messages.
func (w *world) requireCleanStop(i int, took, slow time.Duration, err error) {
	switch {
	case took > stopLimit+slow:
		w.fail("stalled stop", "node %d has taken %v to stop", i, took)
	case err != nil && (!w.unending.Load() || !lostAtGrain.MatchString(err.Error())):
		w.fail("failed stop", "the Shutdown of node %d returns: %v", i, err)
	case slow == 0:
		w.totals.slowestStop = max(w.totals.slowestStop, took.Round(time.Millisecond))
	}
}

// minority starts members until some can fail, and returns those and the rest.
func (w *world) minority() (minority, majority []int) {
	for len(w.nodes(true)) <= w.quorum() {
		w.start(w.pick(w.nodes(false), 1)[0])
	}
	members := w.calm()
	minority = w.pick(members, 1+w.rand.IntN(len(members)-w.quorum()))
	return minority, except(members, minority)
}

// outage takes a minority away, together with the clients of its rack. The majority must remove it in time, go on, and be left alone
// when the others return.
func (w *world) outage() {
	minority, majority := w.minority()
	before := w.views(majority)[0]
	clients := w.visit()
	if w.slow {
		w.startCall(w.members[w.size], slowAwaiting)
		time.Sleep(100 * time.Millisecond)
	}
	began := time.Now()
	killed := w.killTogether(clients)
	defer killed()
	gone := func() {}
	switch w.rand.IntN(5) {
	case 0:
		gone = w.killTogether(minority)
	case 1:
		w.mute(minority)
	case 2: // the last one fails while the others are about to be removed
		w.partition(minority[1:])
		time.Sleep(w.between(0, 2*timeout-time.Second))
		w.partition(minority[:1])
		w.awaitRemoval(began, minority[1:], majority)
		began = time.Now()
	default:
		w.partition(minority)
	}
	w.awaitRemoval(began, minority, majority)
	w.requireAnswers(began.Add(takeoverLimit), majority)
	gone()
	time.Sleep(w.between(0, 40*time.Second))
	w.repair()
	time.Sleep(6 * time.Second)
	w.requireKept(before, majority)
	if absent := w.nodes(false); len(absent) > 0 { // the clients that have ended must not keep a newcomer from the remaining one
		w.start(absent[0])
		w.awaitAgreement(timeout, w.nodes(true), w.size)
	}
}

// restartAll stops every member and starts it again, after clients have ended, to which most of memberlist's gossip then goes. Only the
// remaining client remembers the old processes, and it must soon list the new ones.
func (w *world) restartAll() {
	members := w.calm()
	w.killTogether(w.visit())()
	for _, i := range members {
		_, _ = w.leave(i) // it may report what was in flight to the clients that were killed
	}
	time.Sleep(w.between(0, timeout))
	for _, i := range members {
		w.start(i)
	}
	w.awaitAgreement(timeout, members, w.size)
}

// awaitRemoval requires that the majority drops the failed members from its views in time.
func (w *world) awaitRemoval(since time.Time, failed, majority []int) {
	lists := func(view []string) bool {
		return slices.ContainsFunc(failed, func(i int) bool { return w.lists(view, i) })
	}
	for ; slices.ContainsFunc(w.views(majority), lists); time.Sleep(50 * time.Millisecond) {
		if time.Since(since) > 2*timeout {
			w.fail("slow removal", "the members %v still list one of %v", majority, failed)
		}
		w.totals.slowestRemoval = max(w.totals.slowestRemoval, time.Since(since).Round(time.Millisecond))
	}
}

// shortCut takes a minority away for a little less than the timeout. It may lose its quorum, but nobody may be removed.
func (w *world) shortCut() {
	minority, majority := w.minority()
	removals := func() (sum uint64) {
		for _, i := range slices.Concat(minority, majority, []int{w.size}) {
			sum += w.members[i].Snapshot().Cluster.Failed
		}
		return sum
	}
	before := removals()
	if w.rand.IntN(2) == 0 {
		w.partition(minority)
	} else {
		w.note("unplug", minority...)
		for _, i := range minority {
			w.Cut(i, 0)
			w.Cut(i, 1)
		}
	}
	time.Sleep(timeout - w.between(time.Millisecond, 500*time.Millisecond))
	w.heal()
	time.Sleep(2 * timeout)
	if removals() > before {
		w.fail("false removal", "a cut of less than %v has removed a member", timeout)
	}
}

// mixed piles up faults of all kinds. Only the safety checks hold meanwhile.
func (w *world) mixed() {
	for range 2 + w.rand.IntN(5) {
		some := w.pick(w.all(), 1+w.rand.IntN(w.size))
		switch choice := w.rand.IntN(10); {
		case choice < 3 || w.registry != nil:
			w.changeMembers()
		case choice == 3:
			w.cut()
		case choice == 4:
			w.partition(some)
		case choice == 5:
			w.mute(some)
		case choice == 6:
			w.separate()
		case choice == 7:
			w.saturate()
		case choice == 8:
			w.heal()
			w.partition(some)
		default:
			w.heal()
		}
		time.Sleep(w.between(0, time.Second<<w.rand.IntN(5)))
	}
}
