package main

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// parent is an actor that keeps a linked child, and replaces it a few times.
type parent struct {
	at    *life
	pid   *actor.PID
	nodes []int // where its next children go. Owner: the actor.
	limit time.Duration
	// ending is set from Stopping or Restarting on. Owner: the actor.
	ending bool
}

// linked is the history of one linked child. Owner: ledger.mu.
type linked struct {
	node     int
	at       *life   // nil until it has started
	parent   *parent // nil unless its spawn has succeeded
	since    time.Time
	stopped  bool
	told     bool // its parent got Terminated
	unwanted bool // it or its parent was told to end
}

func (c *linked) alive() bool { return c.at != nil && !c.stopped && c.at.ended.IsZero() }

// child returns the record of the child with that id. Called with the lock held.
func (l *ledger) child(id string) *linked {
	if l.children[id] == nil {
		l.children[id] = new(linked)
	}
	return l.children[id]
}

// linkedChild is the kind of actor that parents spawn.
func (p *program) linkedChild(ctx actor.Context) {
	at, _ := p.systems.Load(ctx.ActorSystem())
	p.locked(func() {
		switch ctx.Message().(type) {
		case *actor.Started:
			p.child(ctx.Self().Id).at = at.(*life)
		case *actor.Stopped:
			p.child(ctx.Self().Id).stopped = true
		}
	})
}

func (p *program) spawnParent() {
	f := &parent{at: p.running(-1), limit: pick(p, p.shortDeadline(), outageLimit, outageLimit)}
	for range 4 {
		f.nodes = append(f.nodes, p.rng.IntN(nodes))
	}
	f.pid = f.at.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) { p.supervise(ctx, f) }))
	p.parents = append(p.parents, f)
}

func (p *program) supervise(ctx actor.Context, f *parent) {
	switch m := ctx.Message().(type) {
	case job:
		m(ctx)
	case *actor.Stopping, *actor.Restarting:
		f.ending = true
		p.locked(func() { p.eachChild(f, func(_ string, c *linked) { c.unwanted = true }) })
	case *actor.Stopped:
		p.parentEnded(f)
	case *actor.Started:
		f.ending = false
		p.parentEnded(f)
		p.spawnChild(ctx, f)
	case *actor.Terminated:
		p.childEnded(f, m)
		p.spawnChild(ctx, f)
	}
}

func (p *program) spawnChild(ctx actor.Context, f *parent) {
	if f.ending || len(f.nodes) == 0 {
		return
	}
	node, began := f.nodes[0], time.Now()
	f.nodes = f.nodes[1:]
	limited, cancel := context.WithTimeout(context.Background(), f.limit)
	defer cancel()
	if pid, err := f.at.SpawnLinked(limited, ctx, p.cluster.Address(node, 0), "linked"); err == nil {
		p.locked(func() {
			c := p.child(pid.Id)
			c.parent, c.node, c.since = f, node, began
		})
	}
}

// disturbFamily stops a parent, makes it fail, or stops its child.
func (p *program) disturbFamily() {
	if len(p.parents) == 0 {
		return
	}
	f := pick(p, p.parents...)
	f.at.System.Root.Send(f.pid, pick[job](p,
		func(ctx actor.Context) { ctx.Stop(ctx.Self()) },
		func(actor.Context) { panic("the parent fails") },
		func(ctx actor.Context) {
			for _, child := range ctx.Children() {
				p.locked(func() { p.child(child.Id).unwanted = true })
				ctx.Poison(child)
			}
		}))
}

func (l *ledger) eachChild(f *parent, visit func(id string, c *linked)) {
	for id, c := range l.children {
		if c.parent == f {
			visit(id, c)
		}
	}
}

// separated reports whether the session between a child and its parent had a reason to end.
func (l *ledger) separated(c *linked) bool {
	return l.faulted(c.since.Add(-noticed), hard, c.parent.at.Index, c.node)
}

// parentEnded checks that the children of a parent's incarnation have ended before it, unless they were out of reach.
func (l *ledger) parentEnded(f *parent) {
	l.locked(func() {
		l.eachChild(f, func(id string, c *linked) {
			if !c.told || c.alive() && !l.separated(c) {
				l.fail("the parent at node %d has ended before its child %s at node %d", f.at.Index, id, c.node)
			}
		})
	})
}

func (l *ledger) childEnded(f *parent, m *actor.Terminated) {
	l.locked(func() {
		switch c := l.child(m.Who.Id); {
		case c.parent != f || c.told:
			l.fail("a parent got a foreign or second Terminated of %s", m.Who.Id)
		case (c.alive() || !c.unwanted) && !l.separated(c):
			l.fail("false Terminated (%s) of the linked child %s at node %d", m.Why, m.Who.Id, c.node)
		default:
			c.told = true
		}
	})
}

// openLink describes a child that has yet to end, or a parent that has yet to learn of it, or returns "". Called with the lock held.
func (l *ledger) openLink() string {
	for id, c := range l.children {
		switch wanted := c.parent != nil && c.parent.at.ended.IsZero() && !c.told; {
		case c.alive() && (!wanted || c.unwanted):
			return fmt.Sprintf("the linked child %s at node %d outlives its parent, its session or its failed spawn", id, c.at.Index)
		case !c.alive() && wanted:
			return fmt.Sprintf("the parent at node %d was not told that %s has ended", c.parent.at.Index, id)
		}
	}
	return ""
}
