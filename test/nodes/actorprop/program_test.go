package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/seeds"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// chosen applies to each test by itself.
var chosen seeds.Range

func init() { chosen.Flags(flag.CommandLine, 10) }

const (
	nodes       = 3
	steps       = 40
	maxMessage  = 96 << 10
	window      = 256 << 10
	outageLimit = 5 * time.Second
	cancelWait  = 200 * time.Millisecond
)

func TestPrograms(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range chosen.All() {
		// Real time: a goroutine that spins keeps virtual time from passing.
		hung := time.AfterFunc(2*time.Minute, func() { panic(fmt.Sprintf("VIOLATION: seed %d does not end", seed)) })
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { run(t, seed) }) })
		hung.Stop()
	}
}

// program is one seed's run. Only the test's goroutine uses rng, lives, targets, parents, endpoints and down.
type program struct {
	ledger
	rng       *rand.Rand
	cluster   *actorstest.Cluster
	systems   sync.Map // *life by actor system
	lives     [nodes]*life
	targets   []*target
	parents   []*parent
	endpoints map[[2]int]connection // the last used, by the numbers of both nodes
	down      *fault                // at most one node is down at a time
	broken    atomic.Bool           // a cut or partition lasts
	leases    leaseBook
	jobs      atomic.Int64 // that clients have yet to finish
}

func run(t *testing.T, seed uint64) {
	p := &program{t: t, last: map[string]*record{}, attempts: map[string]*attempt{}, children: map[string]*linked{},
		rng: rand.New(rand.NewPCG(seed, 28)), endpoints: map[[2]int]connection{}}
	p.leases.pools = map[*life]*actors.Pool{}
	t.Cleanup(func() { time.Sleep(2 * time.Hour) }) // the remaining futures time out
	p.cluster = actorstest.New(t, nodes, actorstest.Configure(p.configure), actorstest.Setup(p.setup),
		actorstest.Links(pick(p, 0, 200*time.Microsecond, 2*time.Millisecond), pick(p, 0, 20<<20)))
	defer p.locked(func() { p.closed = true })
	for node := range nodes {
		for _, kind := range kindNames {
			p.targets = append(p.targets, &target{node: node, id: kind, kind: kind})
		}
	}
	usual := []func(){p.burst, p.burst, p.burst, p.burst, p.spawn, p.watch, p.stop, p.cut, p.requestRMA, p.blockingRMA, p.hurriedSpawn}
	usual = append(usual, p.leaseBuffer, p.leaseBuffer)
	usual = append(usual, p.callOracles, p.callOracles, p.spawnParent, p.disturbFamily)
	rare := []func(){p.batch, p.flood, p.compete}
	if seed%3 > 0 { // the other programs may lose nothing
		rare = append(rare, p.partition, p.end, p.end, p.gatewayLeaves, p.callAcrossRestart)
	}
	for range steps {
		pick(p, pick(p, usual, usual, usual, usual, usual, rare)...)()
		time.Sleep(pick(p, 0, 0, time.Millisecond, 20*time.Millisecond, 200*time.Millisecond))
		if p.rng.IntN(3) == 0 {
			p.restart()
		}
	}
	p.restart()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		synctest.Wait()
		open := p.unfinished()
		if open == "" {
			return
		}
		if from := p.running(-1); !p.broken.Load() { // a failed spawn may wait for the next session
			_, _ = from.Connect(p.within(time.Second), p.running(from.Index).Address())
		}
		if time.Now().After(deadline) {
			p.locked(func() { p.fail("%s", open) })
			return
		}
	}
}

func (p *program) unfinished() string {
	if p.jobs.Load() > 0 || p.broken.Load() {
		return "a client is still sending"
	}
	for _, l := range p.lives {
		for _, f := range l.Flow() {
			// The receiver holds nothing; it grants credit in steps of 1/8 of the window, so the sender may lag by one step.
			if f.Unprocessed > 0 || f.Busy > 0 || l.Overflow() > 0 || f.Out.UnderWay > window/8+window/256 {
				return fmt.Sprintf("credit has not returned at node %d: %+v, overflow %d", l.Index, f, l.Overflow())
			}
		}
	}
	return cmp.Or(p.openLease(), p.open())
}

func pick[T any](p *program, from ...T) T { return from[p.rng.IntN(len(from))] }

// running picks a node that is up, other than but.
func (p *program) running(but int) *life {
	for {
		if l := pick(p, p.lives[:]...); l.Index != but && (p.down == nil || p.down.node != l.Index) {
			return l
		}
	}
}

// elsewhere picks a target at another node; spawned ones are as likely as named ones.
func (p *program) elsewhere(node int) *target {
	for {
		if list := pick(p, p.targets, p.targets[nodes*len(kinds):]); len(list) > 0 {
			if to := pick(p, list...); to.node != node {
				return to
			}
		}
	}
}

// message returns a record for a message to any address of the target's node.
func (p *program) message(from *life, stream string, to *target, size int) *record {
	return &record{size: size, from: from, stream: stream, to: to, address: p.cluster.Address(to.node, pick(p, 0, 0, 1))}
}

func (p *program) do(l *life, client *actor.PID, f job) {
	l.System.Root.Send(client, job(func(ctx actor.Context) {
		p.jobs.Add(1)
		defer p.jobs.Add(-1)
		f(ctx)
	}))
}

func (p *program) within(d time.Duration) context.Context {
	ctx, done := context.WithTimeout(context.Background(), d)
	p.t.Cleanup(done)
	return ctx
}

func (p *program) burst() { p.burstFrom(p.running(-1)) }

// burstFrom has a client send, request and ask one target, which may forward.
func (p *program) burstFrom(from *life) {
	to, client := p.elsewhere(from.Index), pick(p, from.clients...)
	for range 1 + p.rng.IntN(8) {
		r, how := p.message(from, client.Id, to, pick(p, 8, 8, 8, 1<<10, 20<<10, maxMessage)), p.rng.IntN(3)
		if next := p.elsewhere(to.node); p.rng.IntN(4) == 0 && to.kind != "broadcast" && next.kind != "broadcast" {
			r.forward = next
		}
		p.do(from, client, func(ctx actor.Context) {
			switch {
			case how == 0:
				ctx.Send(r.pid(), p.add(r))
			case how == 1 || to.kind == "broadcast" || r.forward != nil && r.forward.node == from.Index:
				ctx.Request(r.pid(), p.add(r)) // a future of protoactor's is not safe against two results at once
			default:
				p.ask(ctx, r)
			}
		})
	}
}

// batch sends several windows of requests from one Receive, which makes a wait cycle with the replies.
func (p *program) batch() {
	from := p.running(-1)
	r := p.message(from, from.clients[0].Id, p.elsewhere(from.Index), 16<<10)
	p.do(from, from.clients[0], func(ctx actor.Context) {
		for to, i := r.pid(), 0; i < 2*window/r.size; i++ {
			next := *r
			ctx.Request(to, p.add(&next))
		}
	})
}

// send is Node.Send. A message that is refused counts as reported.
func (p *program) send(r record, limit time.Duration) (err error) {
	p.timed("Send", limit, 0, func(d time.Duration) { err = r.from.Send(p.within(d), r.pid(), p.add(&r)) })
	if err != nil {
		p.locked(func() { p.failed(&r, err) })
	}
	return err
}

// expect fails unless ok, or the two nodes have had a hard fault of late.
func (p *program) expect(ok bool, r *record, began time.Time, what string) {
	p.locked(func() {
		if !ok && !p.faulted(began.Add(-noticed), hard, r.from.Index, r.to.node) {
			p.fail("node %d to %s actor at node %d: %s", r.from.Index, r.to.kind, r.to.node, what)
		}
	})
}

// local spawns an actor, and returns a message to it from another node.
func (p *program) local(work func()) *record {
	at, kind := p.running(-1), pick(p, kindNames...)
	to := &target{node: at.Index, kind: kind, life: at, id: at.System.Root.Spawn(kinds[kind](p.worker(work))).Id}
	return p.message(p.running(at.Index), "test", to, 8<<10)
}

// flood sends messages or notifications to an actor that is stuck. That must slow the sender, and no one else.
func (p *program) flood() {
	gate, began := make(chan struct{}), time.Now()
	defer close(gate)
	r, notify := p.local(func() { <-gate }), p.rng.IntN(3) == 0
	region, err := r.to.life.Register(make([]byte, 1), rma.RemoteWrite)
	require.NoError(p.t, err)
	e, err := r.from.Connect(p.within(outageLimit), r.address)
	taken := 0
	for ; err == nil && taken <= window; taken += r.size {
		if next := *r; notify {
			err = e.Put(p.within(100*time.Millisecond), region.Key(), 0, []byte{1}, rma.Notify(r.pid(), p.add(&next)))
			if err != nil {
				p.locked(func() { p.failed(&next, err) })
			}
		} else {
			err = p.send(next, 100*time.Millisecond)
		}
	}
	p.expect(taken <= window || r.to.kind == "dropping", r, began, "more than a window was sent while nothing was processed")
	if r.to.kind != "broadcast" {
		p.hurriedRequest(*r)
	}
	err = r.from.System.Root.RequestFuture(r.to.life.PID("nobody"), []byte{1}, 10*time.Second).Wait()
	p.expect(errors.Is(err, actor.ErrDeadLetter), r, began, fmt.Sprint("a request to another id is held up: ", err))
}

// compete sends a large message to an actor that another sender keeps busy with small ones.
func (p *program) compete() {
	r, began := p.local(sleeping(10*time.Millisecond)), time.Now()
	var over atomic.Bool
	var rival sync.WaitGroup
	rival.Go(func() {
		for i := 0; i < 2000 && !over.Load() && p.send(*r, time.Second) == nil; i++ {
			time.Sleep(2 * time.Millisecond)
		}
	})
	time.Sleep(60 * time.Millisecond)
	large := *r
	large.stream, large.size = "large", maxMessage
	err := p.send(large, outageLimit)
	over.Store(true)
	rival.Wait()
	p.expect(err == nil, r, began, fmt.Sprint("a large message starves: ", err))
}

func (p *program) spawn() {
	at, kind, began := p.running(-1), pick(p, kindNames...), time.Now()
	r := p.message(p.running(at.Index), "", &target{node: at.Index, kind: kind, life: at}, 0)
	pid, err := r.from.Spawn(p.within(2*outageLimit), r.address, kind)
	p.expect(err == nil, r, began, fmt.Sprint("spawn: ", err))
	if r.to.id = pid.GetId(); err != nil {
		r.to.id = at.System.Root.Spawn(kinds[kind](p.worker(func() {}))).Id
	}
	p.targets = append(p.targets, r.to)
}

func (p *program) watch() {
	from := p.running(-1)
	p.watchFrom(from, p.elsewhere(from.Index))
}

func (p *program) watchFrom(from *life, to *target) {
	w, pid := &watch{from: from, to: to, since: time.Now()}, p.message(from, "", to, 0).pid()
	p.locked(func() { p.watches = append(p.watches, w) })
	from.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			ctx.Watch(pid)
		case *actor.Terminated:
			p.terminated(w, m.Why)
		}
	}))
	synctest.Wait()
}

func (p *program) stop() {
	from := p.running(-1)
	if to := p.elsewhere(from.Index); to.life != nil {
		p.watchFrom(from, to)
		p.locked(func() { to.stopped = true })
		pick(p, from.System.Root.Stop, from.System.Root.Poison)(p.message(from, "", to, 0).pid())
	}
}

func (p *program) begin(f *fault) *fault {
	f.from = time.Now()
	p.t.Logf("%s node %d: fault, hard %t, death %t", clock(f.from), f.node, f.hard, f.death)
	p.locked(func() { p.faults = append(p.faults, f) })
	return f
}

func (p *program) finish(f *fault) {
	p.t.Logf("%s node %d: repaired, hard %t, death %t", clock(time.Now()), f.node, f.hard, f.death)
	p.locked(func() { f.until = time.Now() })
}

// breakFor breaks the network for a time, unless it is broken. It then stays whole for long enough to reconnect.
func (p *program) breakFor(d time.Duration, f *fault, how func()) {
	if p.broken.Swap(true) {
		return
	}
	p.begin(f)
	how()
	time.AfterFunc(d, func() {
		p.cluster.Heal()
		p.finish(f)
		time.Sleep(1200 * time.Millisecond)
		p.broken.Store(false)
	})
}

func (p *program) cut() {
	node, rail := p.rng.IntN(nodes), p.rng.IntN(2)
	p.breakFor(pick(p, 10*time.Millisecond, 500*time.Millisecond), &fault{node: node}, func() { p.cluster.Cut(node, rail) })
}

// partition isolates a node while it is sending.
func (p *program) partition() {
	for p.broken.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	l := p.running(-1)
	for range 3 {
		p.burstFrom(l)
	}
	p.leaseBufferAt(pick(p, l, p.running(l.Index)))
	p.requestRMAFrom(l)
	p.callOracles()
	p.spawnParent()
	go p.spawnFrom(l, pick(p, p.shortDeadline(), 2*outageLimit))()
	time.Sleep(time.Duration(p.rng.IntN(8000)) * time.Microsecond)
	p.breakFor(pick(p, time.Second, outageLimit+time.Second), &fault{node: l.Index, hard: true}, func() { p.cluster.Partition(l.Index) })
}

// end shuts down or kills a node that has a slow request outstanding.
func (p *program) end() {
	p.restart()
	l := p.running(-1)
	r := p.message(l, l.clients[1].Id, &target{node: p.running(l.Index).Index, id: "slow"}, 8)
	p.do(l, l.clients[1], func(ctx actor.Context) { ctx.Request(r.pid(), p.add(r)) })
	time.Sleep(pick(p, 0, 50*time.Millisecond))
	p.leaseBufferAt(pick(p, l, p.running(l.Index)))
	p.requestRMAFrom(pick(p, l, p.running(l.Index)))
	p.callOracles()
	last := p.message(l, "last", p.elsewhere(l.Index), 8)
	last.lastWords = p.rng.IntN(2) == 0
	_ = p.send(*last, time.Second) // send records a refusal
	p.endNode(l, last.lastWords)
}

func (p *program) endNode(l *life, orderly bool) {
	p.down = p.begin(&fault{node: l.Index, hard: true, death: true})
	p.locked(func() { l.ended, l.shutdown = time.Now(), p.down })
	if orderly {
		_ = p.cluster.Stop(l.Index) // the ledger checks each message that it fails to send
	} else {
		p.cluster.Kill(l.Index)
	}
}

func (p *program) restart() {
	if p.down != nil {
		p.cluster.Restart(p.down.node)
		p.finish(p.down)
		p.down = nil
	}
}
