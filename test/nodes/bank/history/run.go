package history

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/internal/support/bubble"
)

const (
	ms      = time.Millisecond
	members = 3
	// soon is what Turn.Remind promises, and more than a call or a message needs.
	soon = 2 * time.Second
	// recovery is how long a storm can delay work after its end: a wake times out after 15 s, and its work is repeated 5 s later.
	recovery = 22 * time.Second
	// maxHold is the longest that a hold lasts.
	maxHold = 20 * time.Second
)

// Check runs a seed in virtual time. It returns the seed's figures, and nil or an error with a [*Finding] for each broken rule.
//
// open must return an empty store. It is called in the bubble, with the test whose Cleanup must close the database. The nodes' warnings and
// the faults go to log.
func Check(t *testing.T, seed uint64, open func(*testing.T) *durable.Store, log io.Writer) (figures string, err error) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		r := newRun(t, seed, open(t), log)
		r.play()
		if final, unread := r.readBooks(); unread != nil {
			err = &Finding{ruleSoon, unread.Error()}
		} else {
			err = r.judge(final)
		}
		figures = r.String()
	})
	return figures, err
}

// seat is a node's place in one of the two clusters.
type seat struct {
	*actorstest.Cluster
	index int
}

// process is a node's incarnation. Its life ends when it is killed, and so do the calls that it makes for customers.
type process struct {
	node *actors.Node
	life context.Context
	kill context.CancelFunc
}

// period is a storm and the recovery from it.
type period struct{ from, to time.Time }

// run is one seed's bank and its trace.
type run struct {
	t      *testing.T
	log    io.Writer
	course dice // Owner: play.
	luck   dice // for the faults of the store and the handlers

	store *durable.Store
	// keepKeys is 0 if keys last as long as their account.
	keep, keepKeys, idle time.Duration
	// releases are the old and the new one. A node starts with the new one once deployed is set.
	releases [2]*bank
	deployed bool
	// seats has the members of the first cluster first.
	seats  []seat
	storms []period

	stormy, resting, over atomic.Bool
	customers             sync.WaitGroup

	mu        sync.Mutex
	processes map[seat]process
	calls     []*call
	ticks     int // orders the beginnings and ends of calls, which virtual time does not
	counts    map[string]int
}

// dice is a source of random numbers that is safe for concurrent use.
type dice struct {
	mu     *sync.Mutex
	random *rand.Rand
}

func newDice(seed, stream uint64) dice {
	return dice{new(sync.Mutex), rand.New(rand.NewPCG(seed, stream))}
}

func (d dice) roll(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.random.IntN(n)
}

func (d dice) upTo(limit time.Duration) time.Duration {
	return time.Duration(d.roll(int(limit/ms)+1)) * ms
}

func (d dice) pick[T any](options ...T) T { return options[d.roll(len(options))] }

// logged is a test whose nodes write their log elsewhere.
type logged struct {
	testing.TB
	to io.Writer
}

func (l logged) Output() io.Writer { return l.to }

func newRun(t *testing.T, seed uint64, store *durable.Store, log io.Writer) *run {
	r := &run{t: t, log: log, course: newDice(seed, 0), luck: newDice(seed, 1), store: store, counts: make(map[string]int)}
	r.processes = make(map[seat]process)
	r.keep = r.course.pick(time.Second, 4*time.Second, 10*time.Second)
	r.keepKeys = r.course.pick(0, 0, 15*time.Second)
	r.idle = r.course.pick(500*ms, 5*time.Second, time.Minute, 5*time.Minute)
	r.releases = [2]*bank{newBank(false, r.keepKeys, r.handlerFault), newBank(true, r.keepKeys, r.handlerFault)}
	r.deployed = r.course.roll(2) == 0
	t.Cleanup(func() { time.Sleep(time.Second) }) // operations of the store that outlast their node
	r.startCluster(members, r.course.pick(0, 0, 1))
	if r.course.roll(5) > 0 {
		r.startCluster(1, 0)
	}
	return r
}

func (r *run) startCluster(members, clients int) {
	join := func(n *actorstest.Node, cfg membership.Config) error {
		rareGossip := func(c *cluster.Config) { c.GossipInterval = 10 * time.Second } // which only saves time
		if n.Index >= members {
			_, err := membership.Join(n.Node, "bank", cfg, rareGossip)
			return err
		}
		b, store, l := r.releases[0], *r.store, &link{run: r}
		if r.deployed {
			b = r.releases[1]
		}
		store.Fault = l.fault
		defer l.joined.Store(true)
		host := durable.Host{Store: &store, Kinds: durable.Kinds{b.accounts, b.archives}, Keep: r.keep, Idle: r.idle}
		_, err := host.Join(n.Node, "bank", cfg, rareGossip)
		return err
	}
	c := actorstest.NewGrains(logged{r.t, r.log}, actorstest.Grains{Members: members, Clients: clients, Join: join},
		actorstest.Rails(1), actorstest.Links(r.course.pick(100*time.Microsecond, ms, 10*ms), 0))
	for i := range members + clients {
		r.seats = append(r.seats, seat{c, i})
		r.admit(seat{c, i})
	}
}

// admit lets customers use a node that has started.
func (r *run) admit(s seat) {
	p := process{node: s.Node(s.index).Node}
	p.life, p.kill = context.WithCancel(r.t.Context())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.processes[s] = p
}

func (r *run) at(s seat) process {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.processes[s]
}

// play runs the seed's course.
func (r *run) play() {
	r.startCustomers()
	r.storm(func() {
		r.change()
		if !r.deployed {
			r.deploy()
		}
		r.change()
	})
	time.Sleep(recovery + 3*soon)
	r.resting.Store(true)
	time.Sleep(r.keep + r.course.upTo(5*time.Second))
	r.storm(func() {
		r.restart(r.seats[len(r.seats)-1]) // a waker sweeps when it starts, and otherwise only once a minute
		time.Sleep(2 * time.Second)
		r.resting.Store(false)
		r.change()
		r.change()
		r.over.Store(true)
		if r.course.roll(2) == 0 { // so that only the store knows of the work that is left
			r.restartAll()
		}
	})
	r.customers.Wait()
	time.Sleep(max(time.Until(r.storms[1].to), maxHold) + soon)
}

// books is what the bank says in the end, by account. The log of each begins with that of its archive.
type books map[string]account

func (r *run) readBooks() (books, error) {
	all, b := make(books), r.releases[1]
	names := slices.Concat(lasting, passing)
	for _, c := range r.calls {
		names = append(names, c.account)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		var whole account
		for _, kind := range []*durable.Kind[account]{b.archives, b.accounts} {
			ctx, cancel := context.WithTimeout(r.t.Context(), soon)
			part, err := kind.Ask(ctx, r.seats[0].Node(0).Node, name, dump{})
			if cancel(); err != nil {
				return nil, fmt.Errorf("reading the books: %w", err)
			}
			whole = account{Cents: whole.Cents + part.Cents, Held: part.Held, Log: append(whole.Log, part.Log...)}
		}
		all[name] = whole
	}
	return all, nil
}

func (r *run) count(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[what]++
}

func (r *run) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	parts := []string{fmt.Sprintf("%d nodes, Keep %v, KeepKeys %v, Idle %v", len(r.seats), r.keep, r.keepKeys, r.idle)}
	for _, what := range slices.Sorted(maps.Keys(r.counts)) {
		parts = append(parts, fmt.Sprint(what, " ", r.counts[what]))
	}
	return strings.Join(parts, ", ")
}
