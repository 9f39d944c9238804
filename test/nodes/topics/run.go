package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rma"
)

const (
	ms = time.Millisecond
	// Nodes 0 to 3 can be members, of which three or four run.
	members = 4
	client  = 4
	// smallMemory is MaxMemory in most seeds, where small publications then fill the logs.
	smallMemory = 4 << 20
)

// habit is how a subscriber behaves.
type habit int

const (
	quick habit = iota
	slow
	stuck      // once, for longer than publishers wait
	shortLived // a grain that stops itself every few publications
)

// id names a publication: its publisher's index, and its number there.
type id struct{ publisher, number int }

// attempt is a publisher's view of a publication.
type attempt struct {
	began, ended time.Time
	err          error
}

// event is a publication or a gap, as a subscriber has got it.
type event struct {
	id
	at     time.Time
	isGap  bool
	missed int64
	node   *actors.Node
}

type subscriber struct {
	name  string
	habit habit
	node  *actors.Node // nil for a grain
	// since is when it had subscribed, until is zero unless its node has ended, and complete is set if that has reported no loss.
	since, until time.Time
	complete     bool
	events       []event
}

type topic struct {
	name        string
	size        int
	habits      []habit // which its subscribers choose from
	publishers  [][]attempt
	subscribers []*subscriber
	// ahead is the most bytes by which the confirmed publications were ahead of a slow subscriber.
	confirmed, ahead int
}

type period struct{ from, to time.Time }

// run is one seed's cluster and its trace. Owner of what changes: mu.
type run struct {
	t      *testing.T
	random *rand.Rand // Owner: play.
	nodes  *actorstest.Cluster
	log    io.Writer
	harsh  bool
	small  bool
	over   atomic.Bool

	mu       sync.Mutex
	clusters [client + 1]*cluster.Cluster // nil while a node is down
	all      []*actors.Node
	absent   int // the member that does not run, or -1
	topics   []*topic
	grains   map[string]*subscriber
	faults   []period
	changes  []string
	peak     uint64 // of a node's memory
	problems []error
}

// logged is a test whose nodes write their log elsewhere.
type logged struct {
	testing.TB
	to io.Writer
}

func (l logged) Output() io.Writer { return l.to }

func newRun(t *testing.T, seed uint64, logs bool) *run {
	r := &run{t: t, random: rand.New(rand.NewPCG(seed, 168)), log: io.Discard, absent: 3, grains: make(map[string]*subscriber)}
	if logs {
		r.log = os.Stdout
	}
	r.harsh, r.small = r.random.IntN(2) == 0, r.random.IntN(5) > 0
	delay := pick(r, 100*time.Microsecond, ms, 10*ms)
	r.nodes = actorstest.New(logged{t, r.log}, client+1, actorstest.Rails(1), actorstest.Links(delay, 0),
		actorstest.Configure(func(i int, cfg *actors.Config) {
			if r.small {
				cfg.MaxMemory, cfg.MaxMessage, cfg.StreamWindow = smallMemory, 256<<10, 256<<10
			}
			cfg.Setup = func(n *actors.Node) error { return r.join(i, n) }
		}))
	return r
}

func pick[T any](r *run, options ...T) T { return options[r.random.IntN(len(options))] }

func (r *run) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *run) fail(format string, args ...any) {
	r.locked(func() { r.problems = append(r.problems, fmt.Errorf(format, args...)) })
}

func (r *run) at(i int) (c *cluster.Cluster) {
	r.locked(func() { c = r.clusters[i] })
	return c
}

func (r *run) join(i int, n *actors.Node) error {
	var absent bool
	if r.locked(func() { absent = i == r.absent }); absent {
		return nil
	}
	options := []cluster.ConfigOption{func(c *cluster.Config) { c.GossipInterval = 3 * time.Second }} // which only saves time
	if i != client {
		options = append(options, cluster.WithKinds(cluster.NewKind("reader", actor.PropsFromFunc(func(c actor.Context) {
			var s *subscriber
			r.locked(func() { s = r.grains[cluster.GetClusterIdentity(c).GetIdentity()] })
			r.receive(s, c)
		}))))
	}
	seeds := discovery.Static("node0-rail0:7400", "node1-rail0:7400", "node2-rail0:7400")
	c, err := membership.Join(n, "topics", membership.Config{Seeds: seeds, Quorum: 2}, options...)
	r.locked(func() { r.clusters[i], r.all = c, append(r.all, n) })
	return err
}

func (r *run) receive(s *subscriber, c actor.Context) {
	e := event{at: time.Now(), node: actors.NodeOf(c)}
	switch m := c.Message().(type) {
	case *wrapperspb.BytesValue:
		e.id = id{int(m.GetValue()[0]), int(binary.BigEndian.Uint32(m.GetValue()[1:]))}
	case error: // a *topic.Gap
		e.isGap, e.missed = true, reflect.ValueOf(m).Elem().FieldByName("Missed").Int()
	default:
		return
	}
	var count int
	r.locked(func() { s.events, count = append(s.events, e), len(s.events)+1 })
	switch {
	case r.t.Context().Err() != nil:
	case s.habit == slow:
		time.Sleep(40 * ms)
	case s.habit == stuck && count == 20:
		time.Sleep(12 * time.Second)
	case s.habit == shortLived && count%14 == 0:
		c.Stop(c.Self())
	case s.habit == shortLived && count%7 == 0:
		c.Poison(c.Self())
	}
}

// subscribe adds an actor on a node, or a grain by way of that node.
func (r *run) subscribe(t *topic, node int, grain bool) {
	c := r.at(node)
	s := &subscriber{name: fmt.Sprint(r.random.Uint32(), "-grain"), habit: pick(r, t.habits...)}
	var err error
	if grain {
		r.locked(func() { r.grains[s.name] = s })
		_, err = c.SubscribeByClusterIdentity(t.name, cluster.NewClusterIdentity(s.name, "reader"))
	} else {
		if s.node = r.nodes.Node(node).Node; s.habit == shortLived {
			s.habit = quick
		}
		mailbox := pick(r, actor.Unbounded(), actor.Unbounded(), actor.Bounded(4), actor.UnboundedPriority())
		pid := c.ActorSystem.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) { r.receive(s, c) }, actor.WithMailbox(mailbox)))
		s.name = pid.String()
		_, err = c.SubscribeByPid(t.name, pid)
	}
	if err != nil {
		r.fail("subscribing %s has failed: %w", s.name, err)
	}
	r.locked(func() { s.since, t.subscribers = time.Now(), append(t.subscribers, s) })
}

// publish publishes in bursts from whichever process a node has, and once more at the end. The first burst may overfill the logs.
func (r *run) publish(t *topic, index, node int, random *rand.Rand) {
	flood := 0
	if r.small && t.size == 16<<10 {
		flood = 2 * r.logSize() / t.size
	}
	for last := false; !last; flood-- {
		switch last = r.over.Load(); {
		case last || flood > 0:
		case random.IntN(25) == 0:
			time.Sleep(time.Duration(random.IntN(3000)) * ms)
		default:
			time.Sleep(time.Duration(random.IntN(30)) * ms)
		}
		c := r.at(node)
		if c == nil {
			time.Sleep(100 * ms)
			continue
		}
		payload := make([]byte, t.size)
		payload[0] = byte(index)
		binary.BigEndian.PutUint32(payload[1:], uint32(len(t.publishers[index])))
		a := attempt{began: time.Now()}
		_, a.err = c.Publisher().Publish(context.Background(), t.name, wrapperspb.Bytes(payload))
		a.ended = time.Now()
		if a.err != nil && (last || !r.harsh && r.at(node) == c) {
			r.fail("a publication to %s has failed: %w", t.name, a.err)
		}
		r.locked(func() {
			if t.publishers[index] = append(t.publishers[index], a); a.err == nil {
				t.noteConfirmed()
			}
		})
	}
}

func (t *topic) noteConfirmed() {
	t.confirmed++
	for _, s := range t.subscribers[:min(len(t.subscribers), firstSubscribers)] {
		if s.habit == slow && s.until.IsZero() {
			t.ahead = max(t.ahead, (t.confirmed-len(s.events))*t.size)
		}
	}
}

// firstSubscribers is how many subscribers a topic has before its first publication.
const firstSubscribers = 5

func (r *run) running() (nodes []int) {
	for i := range client + 1 {
		if r.at(i) != nil {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// play runs the seed's course.
func (r *run) play() {
	time.Sleep(2 * time.Second)
	var publishing, watching sync.WaitGroup
	for range 2 {
		t := &topic{name: fmt.Sprint(r.random.Uint32(), "-topic"), size: pick(r, 16, 4<<10, 16<<10), publishers: make([][]attempt, 2),
			habits: pick(r, []habit{quick, shortLived}, []habit{quick, slow, shortLived}, []habit{quick, slow, stuck, shortLived})}
		if !r.small {
			t.size *= 4
		}
		r.topics = append(r.topics, t)
		for i := range firstSubscribers {
			r.subscribe(t, pick(r, r.running()...), i%2 == 1)
		}
		for i := range t.publishers {
			node, random := pick(r, r.running()...), rand.New(rand.NewPCG(r.random.Uint64(), 0))
			publishing.Go(func() { r.publish(t, i, node, random) })
		}
	}
	watching.Go(r.watchMemory)
	for range 3 {
		time.Sleep(time.Duration(r.random.IntN(3000)) * ms)
		r.change()
		r.subscribe(pick(r, r.topics...), pick(r, r.running()...), r.random.IntN(2) == 0)
	}
	r.over.Store(true)
	publishing.Wait()
	watching.Wait()
	for before, idle := -1, 0; idle < 13; time.Sleep(time.Second) { // longer than a subscriber is stuck
		if now := r.events(); now != before {
			before, idle = now, 0
		}
		idle++
	}
}

func (r *run) events() (count int) {
	r.locked(func() {
		for _, t := range r.topics {
			for _, s := range t.subscribers {
				count += len(s.events)
			}
		}
	})
	return count
}

func (r *run) watchMemory() {
	for ; !r.over.Load(); time.Sleep(500 * ms) {
		var all []*actors.Node
		r.locked(func() { all = slices.Clone(r.all) })
		for _, n := range all {
			r.peak = max(r.peak, n.Memory().Messages)
		}
	}
}

// change makes one change of the cluster, and waits until the cluster has recovered from a fault.
func (r *run) change() {
	kinds := []string{"stop", "stop", "join"}
	if r.harsh {
		kinds = append(kinds, "kill", "kill", "partition", "partition")
	}
	kind, node, began := pick(r, kinds...), pick(r, r.running()...), time.Now()
	if kind == "join" && r.absent < 0 {
		kind = "stop"
	} else if kind == "join" {
		node = r.absent
	}
	r.changes = append(r.changes, fmt.Sprint(kind, " ", node))
	_, _ = fmt.Fprintln(r.log, began.Format(time.TimeOnly), kind, node)
	switch kind {
	case "join":
		r.locked(func() { r.absent = -1 })
		if err := r.nodes.Stop(node); err != nil && !r.harsh && !slices.Contains(r.changes, fmt.Sprint("stop ", node)) {
			r.fail("stopping a spare node: %w", err)
		}
		r.nodes.Restart(node)
		return
	case "stop":
		r.stop(node)
		if node != client && r.absent < 0 && r.random.IntN(2) == 0 {
			r.locked(func() { r.absent = node })
		} else {
			r.nodes.Restart(node)
			time.Sleep(time.Second)
		}
		return
	case "kill":
		r.end(node)
		r.nodes.Kill(node)
		time.Sleep(pick(r, 0, time.Second, 9*time.Second))
		r.nodes.Restart(node)
	default:
		r.nodes.Partition(node)
		time.Sleep(pick(r, time.Second, 4*time.Second, 12*time.Second, 35*time.Second))
		r.nodes.Heal()
	}
	time.Sleep(10 * time.Second)
	r.faults = append(r.faults, period{began, time.Now()})
}

// end records that a node's subscribers need nothing that is published from now on, and returns them.
func (r *run) end(node int) (ended []*subscriber) {
	r.locked(func() {
		r.clusters[node] = nil
		for _, t := range r.topics {
			for _, s := range t.subscribers {
				if s.node == r.nodes.Node(node).Node {
					s.until, ended = time.Now(), append(ended, s)
				}
			}
		}
	})
	return ended
}

func (r *run) stop(node int) {
	ended := r.end(node)
	err := r.nodes.Stop(node)
	mayLose := len(r.faults) > 0 || slices.ContainsFunc(r.topics, func(t *topic) bool {
		return slices.ContainsFunc(t.subscribers, func(s *subscriber) bool { return s.habit == stuck })
	})
	if err != nil && !mayLose {
		r.fail("Shutdown has failed without a fault or a stuck subscriber: %w", err)
	}
	for _, s := range ended {
		s.complete = err == nil
	}
}

func (a attempt) mayHaveRun() bool { return a.err == nil || errors.Is(a.err, rma.ErrOutcomeUnknown) }

func (r *run) String() string {
	confirmed, gaps := 0, 0
	r.locked(func() {
		for _, t := range r.topics {
			confirmed += t.confirmed
			for _, s := range t.subscribers {
				for _, e := range s.events {
					if e.isGap {
						gaps++
					}
				}
			}
		}
	})
	return fmt.Sprintf("%q, %d publications, %d gaps, at most %d KiB", r.changes, confirmed, gaps, r.peak>>10)
}
