package main

import (
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rma"
)

// shortDeadline returns a time that often ends a call. It never coincides with a reply, since protoactor's futures race then.
func (p *program) shortDeadline() time.Duration {
	return pick(p, 100*time.Microsecond, 3*time.Millisecond, 50*time.Millisecond) + 137
}

// timed checks that a call returns within its limit and grace.
func (l *ledger) timed(what string, limit, grace time.Duration, call func(limit time.Duration)) {
	began := time.Now()
	call(limit)
	if took := time.Since(began); took > limit+grace {
		l.locked(func() { l.fail("%s took %s, with a deadline of %s", what, took, limit) })
	}
}

// hurriedRequest waits for the reply to a request with a short timeout.
func (p *program) hurriedRequest(r record) {
	r.future, r.hurried = true, true
	p.timed("a request", p.shortDeadline(), 0, func(d time.Duration) {
		result, err := r.from.System.Root.RequestFuture(r.pid(), p.add(&r), d).Result()
		p.resolved(&r, result, err)
	})
}

// attempt is the history of one spawn with a short deadline. Owner: ledger.mu.
type attempt struct {
	from, at       *life // at is where the actor has started
	returned       bool
	err            error
	started, alive bool
}

// tracked is the kind of actor that attempts spawn.
func (p *program) tracked(ctx actor.Context) {
	_, started := ctx.Message().(*actor.Started)
	if _, stopped := ctx.Message().(*actor.Stopped); started || stopped {
		p.locked(func() {
			a := p.attempts[path.Base(ctx.Self().Id)]
			at, _ := p.systems.Load(ctx.ActorSystem())
			a.started, a.alive, a.at = true, started, at.(*life)
		})
	}
}

func (p *program) hurriedSpawn() { p.spawnFrom(p.running(-1), p.shortDeadline())() }

// spawnFrom returns a call that spawns a tracked actor at another node.
func (p *program) spawnFrom(from *life, limit time.Duration) func() {
	a, address, name := &attempt{from: from}, p.running(from.Index).Address(), fmt.Sprint("attempt", len(p.attempts))
	p.locked(func() { p.attempts["Remote$"+name] = a })
	return func() {
		p.timed("Spawn", limit, 0, func(d time.Duration) {
			_, err := from.SpawnNamed(p.within(d), address, name, "tracked")
			p.locked(func() { a.returned, a.err = true, err })
		})
	}
}

// openAttempt describes a spawn that is not settled, or returns "". Called with the lock held.
func (l *ledger) openAttempt() string {
	for name, a := range l.attempts {
		switch {
		case !a.returned:
			return fmt.Sprintf("the spawn of %s has not returned", name)
		case a.err != nil && a.started && !errors.Is(a.err, rma.ErrOutcomeUnknown):
			return fmt.Sprintf("%s was reported as not spawned, and ran: %v", name, a.err)
		case a.err != nil && a.alive && a.from.ended.IsZero() && a.at.ended.IsZero(): // a killed node runs no Stopped handler
			return fmt.Sprintf("%s outlives its failed spawn: %v", name, a.err)
		}
	}
	return ""
}

// gatewayLeaves ends a node that has forwarded a request between the two others. The request must still be answered.
func (p *program) gatewayLeaves() {
	p.restart()
	client := p.running(-1)
	gateway := p.running(client.Index)
	r := p.message(client, "gateway", &target{node: gateway.Index, id: "quick"}, 8)
	r.forward = &target{node: 0 + 1 + 2 - client.Index - gateway.Index, id: "late"}
	p.ask(client.System.Root, r)
	time.Sleep(lateReply / 2)
	p.locked(func() { r.passedGateway = r.forwarded != nil && len(r.forwarded.seenBy) > 0 && !p.mayLackReply(r) })
	p.endNode(gateway, p.rng.IntN(2) == 0)
}

// lateReply is how long the actor "late" takes to reply.
const lateReply = 600 * time.Millisecond
