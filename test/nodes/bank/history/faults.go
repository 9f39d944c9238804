package history

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"railyard/actors/durable"
)

// storeTimeout is how long a member waits for a commit.
const storeTimeout = 5 * time.Second

var errInjected = errors.New("an injected fault")

// storm lets the store and the handlers fail while changes runs.
func (r *run) storm(changes func()) {
	from := time.Now()
	r.note("a storm begins")
	r.stormy.Store(true)
	changes()
	r.stormy.Store(false)
	r.note("the storm ends")
	r.storms = append(r.storms, period{from, time.Now().Add(recovery)})
}

func (r *run) note(words ...any) {
	_, _ = fmt.Fprintln(r.log, append([]any{time.Now().Format("15:04:05.000")}, words...)...)
}

// change does one thing to the nodes, and undoes it.
func (r *run) change() {
	time.Sleep(r.course.upTo(4 * time.Second))
	kind := r.course.pick("kill", "kill", "stop", "restart", "partition", "partition", "separation", "restart of all", "deployment")
	s, member, length := r.course.pick(r.seats...), r.course.roll(members), r.course.upTo(12*time.Second)
	r.note(kind, "of node", slices.Index(r.seats, s), "or member", member, "for", length)
	r.count(kind)
	switch first := r.seats[0].Cluster; kind {
	case "kill":
		r.kill(s)
		time.Sleep(length)
		r.restart(s)
	case "stop":
		r.stop(s)
		time.Sleep(length)
		r.start(s)
	case "restart":
		r.restart(s)
	case "partition":
		first.Partition(member)
		time.Sleep(length)
		first.Heal()
	case "separation":
		first.Separate(member, (member+1)%members)
		time.Sleep(length)
		first.Heal()
	case "restart of all":
		r.restartAll()
	default:
		r.deploy()
	}
}

// stop ignores what Shutdown reports, since a storm can cut calls short.
func (r *run) stop(s seat) { _ = s.Stop(s.index) }

func (r *run) kill(s seat) {
	s.Kill(s.index)
	r.at(s).kill()
}

func (r *run) restart(s seat) {
	r.kill(s)
	r.start(s)
}

func (r *run) start(s seat) {
	s.Restart(s.index)
	r.admit(s)
}

func (r *run) restartAll() {
	for _, s := range r.seats {
		r.kill(s)
	}
	time.Sleep(r.course.upTo(3 * time.Second))
	for _, s := range r.seats {
		r.restart(s)
	}
}

// deploy replaces one node after the other with the new release.
func (r *run) deploy() {
	r.deployed = true
	for _, s := range r.seats {
		r.stop(s)
		r.start(s)
		time.Sleep(r.course.upTo(2 * time.Second))
	}
}

// strikes is true once in n times during a storm.
func (r *run) strikes(n int, what string) bool {
	hit := r.stormy.Load() && r.luck.roll(n) == 0
	if hit {
		r.count(what)
	}
	return hit
}

func (r *run) handlerFault() error {
	if r.strikes(30, "slow handler") {
		time.Sleep(r.luck.upTo(time.Second))
	}
	if r.strikes(20, "handler error") {
		return durable.Temporary(errInjected)
	}
	return nil
}

// link is one process's way to the store.
type link struct {
	*run
	// joined is set after Host.Join, which refuses a store that fails.
	joined atomic.Bool
	// downUntil is in Unix nanoseconds. The end of the storm ends an outage too.
	downUntil atomic.Int64
}

// fault is a durable.Store.Fault.
func (l *link) fault(step string) error {
	if step != "poll" && step != "maintain" {
		time.Sleep(l.luck.upTo(10 * ms))
	}
	switch {
	case !l.joined.Load() || !l.stormy.Load():
	case time.Now().UnixNano() < l.downUntil.Load():
		return errInjected
	case step == "committed" && l.strikes(40, "outage after a commit"):
		l.downUntil.Store(time.Now().Add(l.luck.upTo(15 * time.Second)).UnixNano())
		return errInjected
	case step == "commit" && l.strikes(60, "late commit"):
		time.Sleep(storeTimeout + l.luck.upTo(3*time.Second))
	case l.strikes(100, "store stall"):
		time.Sleep(l.luck.upTo(3 * time.Second))
	case l.strikes(12, "error at "+step):
		return errInjected
	}
	return nil
}
