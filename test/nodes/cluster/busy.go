package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
)

// This file moves grains that are busy. Their programs are in shapes.go.

const (
	busyKind = "busy"
	// sheddingKind is for the shapes whose names end in sheds.
	sheddingKind, sheds = "shedding", "that sheds"
	// idleLimit is the longest time that a moving grain gets to become idle.
	idleLimit = 9 * time.Second
	// onItsWay is how long before a stop a message may have been sent that the grain does not get.
	onItsWay = 5 * time.Millisecond
	// Each episode has so many shapes, and so many grains of each.
	shapesAtOnce, grainsOfShape = 3, 4
)

// program is one busy grain over all its activations, and its callers.
type program struct {
	*world
	shape    *shape
	identity string
	from     *member // where its callers are
	life     context.Context
	callers  sync.WaitGroup

	// Owner of the rest: world.mu.
	running        *busyGrain
	starts         int
	accepted, done int
	unretried      int                    // the calls without a retry that have failed
	sent           map[string][]time.Time // one-way messages, by the activation's id
}

// busyGrain is one activation.
type busyGrain struct {
	*program
	receive  func(actor.Context)
	stopping bool
	last     int64 // the number of its sender's latest message
	got      int   // one-way messages
}

// busy joins and stops members while such programs run.
func (w *world) busy() {
	members := w.nodes(true)
	if !w.profile.moves { // otherwise this is the only episode
		members = w.calm()
	}
	w.setPlanned(time.Now())
	home := members[0]
	life, quit := context.WithCancel(context.Background())
	var programs []*program
	var linger time.Duration
	for _, s := range w.rand.Perm(len(shapes))[:min(shapesAtOnce, len(shapes))] {
		w.log("busy grains: %s", shapes[s].name)
		linger = max(linger, shapes[s].linger)
		for range grainsOfShape {
			programs = append(programs, w.startProgram(life, &shapes[s], w.members[[]int{home, w.size}[w.rand.IntN(2)]]))
			time.Sleep(w.between(0, 100*time.Millisecond))
		}
	}
	for range 2 {
		time.Sleep(w.between(time.Second, 7*time.Second))
		began := time.Now()
		if absent := w.nodes(false); len(absent) > 0 {
			w.start(w.pick(absent, 1)[0])
			w.awaitAgreement(10*time.Second, w.nodes(true))
		} else {
			w.plannedLeave(w.pick(except(w.nodes(true), []int{home}), 1)[0], linger)
		}
		time.Sleep(time.Until(began.Add(linger + 2*time.Second))) // a call has time for one move
	}
	quit()
	for _, p := range programs {
		p.callers.Wait()
	}
	time.Sleep(jobTime + time.Second)
	for _, p := range programs {
		if pid := p.get(); pid != nil {
			p.from.System.Root.Stop(pid)
		}
	}
	time.Sleep(time.Second)
	for _, p := range programs {
		p.judge()
	}
	w.unending.Store(false)
	w.setPlanned(time.Time{})
}

func (w *world) startProgram(life context.Context, s *shape, from *member) *program {
	p := &program{world: w, shape: s, identity: keyOf(w.rand.IntN(1 << 30)), from: from, life: life, sent: make(map[string][]time.Time)}
	w.mu.Lock()
	w.programs[p.identity] = p
	w.mu.Unlock()
	s.load(p)
	return p
}

// judge follows the stop of the last activation.
func (p *program) judge() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done < p.accepted {
		p.failLocked("accepted work", "%v has done %d of %d jobs that it has accepted", p, p.done, p.accepted)
	}
	if p.unretried >= p.starts { // one may be on its way at each move
		p.failLocked("busy call", "%d calls without a retry have failed in %d moves of %v", p.unretried, p.starts-1, p)
	}
}

func (p *program) kind() string {
	if strings.HasSuffix(p.shape.name, sheds) {
		return sheddingKind
	}
	return busyKind
}

func (p *program) String() string { return fmt.Sprintf("grain %s (%s)", p.identity, p.shape.name) }

func (p *program) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// produceBusy returns an actor that judges each message, and passes it to its shape.
func (w *world) produceBusy() actor.Actor {
	g := new(busyGrain)
	return actor.ReceiveFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			return
		case *cluster.ClusterInit:
			g.begin(w, m.Identity.GetIdentity())
		case *actor.Stopping:
			g.stopping = true
			g.requireAllReceived(c.Self())
		case *actor.Stopped:
			g.locked(func() { g.running = nil })
		default:
			if g.stopping && c.Sender() != nil {
				g.fail("request after Stopping", "%v has got a %T", g, m)
			}
		}
		g.receive(c)
	})
}

func (g *busyGrain) begin(w *world, identity string) {
	w.mu.Lock()
	g.program = w.programs[identity]
	if g.running != nil {
		w.failLocked("overlap", "%v starts while it runs", g)
	}
	g.running = g
	g.starts++
	w.mu.Unlock()
	g.receive = g.shape.grain(g)
}

// see requires that an activation gets its sender's messages in order, and without gaps.
func (g *busyGrain) see(number int64) {
	if g.last > 0 && number != g.last+1 {
		g.fail("gap", "%v gets message %d after %d", g, number, g.last)
	}
	g.last = number
}

func (g *busyGrain) requireAllReceived(self *actor.PID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if sent := g.sent[self.Id]; g.got < len(sent) && time.Since(sent[g.got]) > onItsWay {
		g.failLocked("dropped message", "%v has got %d of %d one-way messages", g, g.got, len(sent))
	}
}

// await calls then after that time.
func await(c actor.Context, d time.Duration, then func()) { awaitEvent(c, d, nil, then) }

// awaitEvent calls then when event is closed, or after the limit.
func awaitEvent(c actor.Context, limit time.Duration, event <-chan struct{}, then func()) {
	actors.Await(c, func(ctx context.Context) (bool, error) {
		select {
		case <-event:
		case <-time.After(limit):
		case <-ctx.Done():
		}
		return true, nil
	}, func(bool, error) { then() })
}

// loop repeats a step until the episode ends.
func (p *program) loop(pause time.Duration, step func()) {
	p.callers.Go(func() {
		for ; p.life.Err() == nil; time.Sleep(pause) {
			step()
		}
	})
}

// every makes calls at an interval. Each must succeed.
func (p *program) every(pause time.Duration, call func() error) {
	p.loop(pause, func() {
		p.callers.Go(func() {
			if err := call(); err != nil {
				p.fail("busy call", "a call to %v has failed: %v", p, err)
			}
		})
	})
}

// asks returns a call by grain.Ask. A limit of 0 means no deadline.
func (p *program) asks(limit time.Duration, message any) func() error {
	return func() error {
		ctx := context.Background()
		if limit > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, limit)
			defer cancel()
		}
		_, err := grain.Ask[any](ctx, p.from.Node.Node, p.from.cluster, p.identity, p.kind(), message)
		return err
	}
}

// requests returns a call as a generated client makes it.
func (p *program) requests(message any, options ...cluster.GrainCallOption) func() error {
	return func() error {
		_, err := p.from.cluster.Request(p.identity, p.kind(), message, options...)
		return err
	}
}

// mayBeCut wraps a call whose Await outlasts a move. Its error must say so.
func mayBeCut(call func() error) func() error {
	return func() error {
		if err := call(); err != nil && !strings.Contains(err.Error(), "before its Await had finished") {
			return err
		}
		return nil
	}
}

// within wraps a call that must not be held.
func within(limit time.Duration, call func() error) func() error {
	return func() error {
		began := time.Now()
		if err := call(); err != nil || time.Since(began) <= limit {
			return err
		}
		return fmt.Errorf("it has taken %v", time.Since(began))
	}
}

func (p *program) get() *actor.PID { return p.from.cluster.Get(p.identity, p.kind()) }

// stream calls send with the numbers from 1 on. It keeps the grain's PID until that has terminated, or send fails.
func (p *program) stream(pause time.Duration, send func(to *actor.PID, number int64) error) {
	root, ended := p.from.System.Root, make(chan struct{}, 1)
	var pid, watcher *actor.PID
	var number int64
	p.loop(pause, func() {
		select {
		case <-ended:
			pid = nil
		default:
		}
		if pid == nil {
			if pid = p.get(); pid == nil {
				p.fail("busy call", "a lookup of %v has failed", p)
			}
			ended = make(chan struct{}, 1)
			if watcher != nil {
				root.Stop(watcher)
			}
			watcher = root.Spawn(watching(pid, ended))
		}
		number++
		if send(pid, number) != nil {
			pid = nil
		}
	})
}

func watching(pid *actor.PID, ended chan<- struct{}) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			c.Watch(pid)
		case *actor.Terminated:
			ended <- struct{}{}
		}
	})
}

// send sends a one-way message, which the grain counts in got.
func (p *program) send(to *actor.PID, message any) {
	p.locked(func() { p.sent[to.Id] = append(p.sent[to.Id], time.Now()) })
	p.unending.Store(true)
	p.from.System.Root.Send(to, message)
}
