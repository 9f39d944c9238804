package durable

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

// An activation's actor only queues the requests. A goroutine runs all that wait as one batch, and the next batch gathers meanwhile.

const (
	// maxQueued and maxGrainBytes bound the requests that wait at a grain, and maxQueuedBytes those of a member.
	maxQueued      = 4096
	maxGrainBytes  = 8 << 20
	maxQueuedBytes = 64 << 20
	// stopTime is how long a stopping grain waits for its batch, which may commit all the same.
	stopTime = 2 * time.Second
)

var (
	errStopped = errors.New("the grain has stopped")
	errCrowded = fmt.Errorf("%w: too many requests wait for the store", actors.ErrOverloaded)
)

// queued is a request with what its actor knew of it.
type queued struct {
	request
	sender   *actor.PID
	header   actor.ReadonlyMessageHeader
	deadline time.Time // zero if there is none
	size     int
}

// activation is the actor of a grain.
type activation struct {
	*host
	kind *definition
	// These are set by cluster.ClusterInit. ctx ends with the activation.
	name   string
	ctx    context.Context
	cancel context.CancelFunc
	idle   *time.Timer

	// ownBytes is the grain's part of queuedBytes.
	ownBytes atomic.Int64

	mu    sync.Mutex
	queue []queued
	// workBy is the time up to which the next batch reads the grain's work, or 0.
	workBy int64
	// running is open while the goroutine runs, and nil otherwise.
	running chan struct{}
	stopped bool

	// stored is what the store has, or nil if that must be read. Owner: the goroutine.
	stored *stored
}

// Receive implements actor.Actor.
func (g *activation) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		g.name = g.kind.name + "/" + m.Identity.Identity
		g.ctx, g.cancel = context.WithCancel(g.life)
		self := c.Self()
		g.idle = time.AfterFunc(g.Idle, func() { g.stopIfIdle(self) })
	case *actor.Stopping, *actor.Restarting:
		if g.idle != nil {
			g.stop()
		}
	case []byte:
		q := queued{sender: c.Sender(), header: c.MessageHeader(), size: len(m)}
		if err := json.Unmarshal(m, &q.request); err != nil || q.sender == nil {
			c.Respond(fmt.Errorf("%w: call a durable grain with Kind.Ask", actors.ErrBadPayload))
			return
		}
		q.deadline, _ = actors.Deadline(c)
		g.enqueue(q)
	case actor.SystemMessage, actor.AutoReceiveMessage, actor.AutoRespond:
	default:
		g.log.ignored(g.name, m)
	}
}

func (g *activation) enqueue(q queued) {
	g.mu.Lock()
	all, own := g.queuedBytes.Add(int64(q.size)), g.ownBytes.Add(int64(q.size))
	crowded := all > maxQueuedBytes || own > maxGrainBytes || len(g.queue) >= maxQueued
	if !crowded {
		g.queue = append(g.queue, q)
		if q.ID == "" {
			g.workBy = max(g.workBy, q.Born/1000, 1)
		}
		g.startLocked()
	}
	g.mu.Unlock()
	if crowded {
		g.respond(q, again(errCrowded))
	}
}

func (g *activation) startLocked() {
	if g.running == nil && !g.stopped {
		g.running = make(chan struct{})
		go g.run()
	}
}

func (g *activation) respond(q queued, a answer) {
	g.queuedBytes.Add(-int64(q.size))
	g.ownBytes.Add(-int64(q.size))
	g.node.ActorSystem().Root.Send(q.sender, encodeOwn(&a))
}

func again(err error) answer { return answer{Again: textsOf(err)} }

// run is the goroutine.
func (g *activation) run() {
	for b := g.next(nil); b != nil; b = g.next(b) {
		b.run()
		for i, a := range b.answers {
			g.respond(b.requests[i], a)
		}
	}
}

// next returns a batch, which begins with what the last has left. If there is none, the goroutine must end.
func (g *activation) next(last *batch) *batch {
	g.mu.Lock()
	if last != nil {
		g.queue = append(last.requests[len(last.answers):len(last.requests):len(last.requests)], g.queue...)
		g.workBy = max(g.workBy, last.leftBy)
	}
	if !g.stopped && (len(g.queue) > 0 || g.workBy != 0) {
		defer g.mu.Unlock()
		count := min(len(g.queue), maxBatch)
		b := &batch{activation: g, requests: g.queue[:count], workBy: g.workBy}
		g.queue, g.workBy = g.queue[count:], 0
		return b
	}
	left, running := g.queue, g.running
	g.queue, g.running = nil, nil
	if !g.stopped {
		g.idle.Reset(g.Idle)
	}
	g.mu.Unlock()
	for _, q := range left {
		g.respond(q, again(errStopped))
	}
	close(running)
	return nil
}

// stopIfIdle leaves the grain's reminders to a waker. A request that follows the pill goes to the next activation.
func (g *activation) stopIfIdle(self *actor.PID) {
	g.mu.Lock()
	idle := g.running == nil && !g.stopped
	g.mu.Unlock()
	if idle && g.life.Err() == nil {
		g.node.ActorSystem().Root.Poison(self)
	}
}

// stop lets the current batch end, so that a move repeats no handler, and its caller may then close the database.
func (g *activation) stop() {
	defer g.cancel()
	g.mu.Lock()
	left, running := g.queue, g.running
	g.queue, g.stopped = nil, true
	g.idle.Stop()
	g.mu.Unlock()
	for _, q := range left {
		g.respond(q, again(errStopped))
	}
	if running != nil {
		select {
		case <-running:
		case <-time.After(stopTime):
		}
	}
}
