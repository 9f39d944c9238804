package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rail/railtest"
)

// world is one run. The nodes below size may be members, and the one at size is a client. Visitors, which are short-lived
// clients, have the addresses after that.
type world struct {
	*actorstest.Cluster
	network  *railtest.Network // see findNetwork
	seed     uint64
	rand     *rand.Rand // only for the test's goroutine
	size     int
	visitors int
	habits
	profile   profile
	disthash  bool
	registry  *registry       // nil: package membership is the provider
	measuring bool            // nobody calls grains
	together  bool            // a start does not wait for the second that StartMember sleeps
	started   bool            // a node that starts joins the cluster
	over      <-chan struct{} // closed at the end of the run
	began     time.Time
	floods    []context.CancelFunc
	work      sync.WaitGroup

	mu       sync.Mutex
	trace    strings.Builder
	members  map[int]*member
	programs map[string]*program // by identity
	totals   *totals
	damaged  bool // there has been a fault since the last repair
	// unending is set while one-way messages keep coming, of which a stop then loses the last.
	unending atomic.Bool
	backlog  backlog
	stall    <-chan struct{} // closed at the end of the logs' stall
	ledger
}

// totals are the figures of all runs.
type totals struct {
	faults                        map[string]int
	confirmed, unknown, started   int
	slowestRepair, slowestRemoval time.Duration
	// These are of planned changes. The gap is that of the kept grain.
	slowestCall, slowestStop, longestGap time.Duration
}

func (t *totals) String() string {
	return fmt.Sprintf("%d confirmed writes, %d unknown, %d activations, slowest repair %v, slowest removal %v\n"+
		"in planned changes: slowest call %v, slowest stop without a slow grain %v, longest gap of the kept grain %v\nfaults: %v",
		t.confirmed, t.unknown, t.started, t.slowestRepair, t.slowestRemoval, t.slowestCall, t.slowestStop, t.longestGap, t.faults)
}

func newWorld(seed uint64, all *totals) *world {
	return &world{seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), members: make(map[int]*member), totals: all,
		programs: make(map[string]*program), ledger: newLedger()}
}

// quorum is the setting of all nodes.
func (w *world) quorum() int {
	if w.profile.scaling {
		return 2
	}
	return w.size/2 + 1
}

func (w *world) logLocked(format string, args ...any) {
	fmt.Fprintf(&w.trace, "%8.3f %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

func (w *world) log(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logLocked(format, args...)
}

func (w *world) failLocked(checker, format string, args ...any) {
	fmt.Printf("%sseed %d at %v: %s\nseen by: %s\n", &w.trace, w.seed, time.Since(w.began), fmt.Sprintf(format, args...), checker)
	os.Exit(1)
}

func (w *world) fail(checker, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failLocked(checker, format, args...)
}

// quiet is a test without the nodes' warnings, of which faults cause many.
type quiet struct{ testing.TB }

func (quiet) Output() io.Writer { return io.Discard }

// build makes the network. No node runs afterwards.
func (w *world) build(t *testing.T) {
	w.over = t.Context().Done()
	nodes := w.size + 1 + w.visitors
	w.Cluster = actorstest.New(quiet{t}, nodes, actorstest.Links(200*time.Microsecond, 0), actorstest.Configure(w.findNetwork),
		actorstest.Configure(func(i int, c *actors.Config) {
			c.Errors = map[string]error{"stale": errStale}
			if w.profile.logs {
				w.logToPipe(c)
			}
			if w.profile.moves {
				c.Window, c.MaxMessage = smallWindow, smallWindow/4
			}
			c.Setup = func(*actors.Node) error {
				if w.started {
					w.join(w.Node(i))
				}
				return nil
			}
		}))
	for i := range nodes {
		w.Kill(i)
	}
	w.separateSwitches()
	w.started = true
}

// nodes returns the members' nodes that run, or those that do not.
func (w *world) nodes(running bool) (list []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.size {
		if m := w.members[i]; (m != nil && !m.dead) == running {
			list = append(list, i)
		}
	}
	return list
}

// views returns what each node sees.
func (w *world) views(nodes []int) (views [][]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, i := range nodes {
		views = append(views, viewOf(w.members[i].cluster.MemberList.Members().Members()))
	}
	return views
}

// lists reports whether a view has a member at the node's address.
func (w *world) lists(view []string, node int) bool {
	return slices.ContainsFunc(view, func(s string) bool { return strings.HasPrefix(s, w.Address(node, 0)+"=") })
}

// agree reports whether the members, and the other nodes, all see exactly these members.
func (w *world) agree(members []int, others ...int) bool {
	views := w.views(slices.Concat(members, others))
	lacks := func(i int) bool { return !w.lists(views[0], i) }
	differs := func(view []string) bool { return !slices.Equal(view, views[0]) }
	return len(views[0]) == len(members) && !slices.ContainsFunc(members, lacks) && !slices.ContainsFunc(views, differs)
}

// awaitAgreement returns how long it takes until agree holds.
func (w *world) awaitAgreement(limit time.Duration, members []int, others ...int) time.Duration {
	began := time.Now()
	for !w.agree(members, others...) {
		if time.Since(began) > limit {
			w.fail("agreement", "the members %v and the nodes %v do not agree after %v", members, others, limit)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(began)
}

func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rand.Int64N(int64(high-low)))
}

func (w *world) end() {
	for _, m := range w.members {
		m.quit()
	}
	w.work.Wait()
	for _, m := range w.members {
		m.requests.Wait()
	}
}
