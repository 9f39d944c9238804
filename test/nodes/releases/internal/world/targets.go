package world

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/network"
	"railyard/test/nodes/releases/internal/program"
)

func (w *world) actorName(target, index int) string {
	if w.Targets[target].Control {
		return fmt.Sprintf("control%d-%d", target, index)
	}
	return fmt.Sprintf("target%d-%d", target, index)
}

// serve starts a target's actors and its listener.
func (p *process) serve(target int) {
	t := &p.w.Targets[target]
	props := actor.PropsFromFunc(func(c actor.Context) { p.receive(c, t) })
	if t.Behavior == program.Pooled {
		var first atomic.Pointer[actor.PID]
		healthy := *t
		healthy.Pauses = nil
		props = router.NewRoundRobinPool(4, actor.WithFunc(func(c actor.Context) {
			first.CompareAndSwap(nil, c.Self())
			if first.Load() == c.Self() {
				p.receive(c, t)
			} else {
				p.receive(c, &healthy)
			}
		}))
	}
	for i := range t.Actors {
		must(p.root.SpawnNamed(props, p.w.actorName(target, i)))
	}
	listener := must(p.Listen(p.w.actorName(target, 0)))
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go p.read(conn, t)
		}
	}()
}

func (p *process) receive(c actor.Context, t *program.Target) {
	w := p.w
	m := w.recordOf(c.Message())
	if m == nil {
		return
	}
	if t.Behavior == program.Stores {
		p.store(c, m, t)
		return
	}
	if m.Op == program.Put { // its notification
		w.mark(m, &m.Read, "notified")
		return
	}
	if t.Behavior == program.Forwards && w.Targets[t.Next].Node == p.index { // the next actor records it
		c.Forward(c.ActorSystem().NewLocalPID(w.actorName(t.Next, 0)))
		return
	}
	w.received(m, payloadOf(c.Message()))
	defer w.done(m)
	p.work(t, m.Size)
	switch caller := c.Sender(); {
	case p.gone.Load():
	case t.Behavior == program.Forwards && m.Hops < w.Flows[m.Flow].Hops:
		next, to := p.passOn(c, m, t, program.Post, m.Size)
		c.Message().(*note).payload = w.payload(next)
		c.Forward(to)
		w.returned(next)
	case t.Behavior == program.Splits && m.Hops == 0 && w.Flows[m.Flow].Hops > 0:
		for i := 0; i < t.Parts && !p.gone.Load(); i++ {
			part, to := p.passOn(c, m, t, program.Post, t.PartSize)
			c.Send(to, &note{w.payload(part)})
			w.returned(part)
		}
	case t.Behavior == program.Calls:
		call, to := p.passOn(c, m, t, program.Future, 64)
		future := c.RequestFuture(to, &note{w.payload(call)}, forever)
		w.returned(call)
		p.await(call, future)
	case caller == nil:
	case t.Behavior == program.Defers:
		time.AfterFunc(t.Delay, func() { p.reply(m, caller, w.Flows[m.Flow].Reply) })
	default:
		p.reply(m, caller, w.Flows[m.Flow].Reply)
	}
}

// passOn records a message to a target's next one.
func (p *process) passOn(c actor.Context, m *history.Message, t *program.Target, op program.Op, size int) (*history.Message, *actor.PID) {
	w := p.w
	next := w.offer(history.Message{Flow: m.Flow, Op: op, Size: size, From: p.index, To: w.Targets[t.Next].Node, Sender: c.Self().Id,
		Actor: w.actorName(t.Next, 0), Target: t.Next, Parent: m.ID, Call: m.Call, Hops: m.Hops + 1})
	return next, actor.NewPID(network.Address(next.To, 0), next.Actor)
}

func (p *process) reply(m *history.Message, caller *actor.PID, size int) {
	if p.gone.Load() {
		return
	}
	w := p.w
	reply := w.offer(history.Message{Flow: m.Flow, Op: program.Reply, Size: size, From: p.index, To: w.record(m.Call).From,
		Target: history.None, Parent: m.ID, Call: m.Call})
	p.root.Send(caller, &note{w.payload(reply)})
	w.returned(reply)
}

// work takes as long as a target does for a message.
func (p *process) work(t *program.Target, size int) {
	p.pause(t.Service(size))
	for _, pause := range t.Pauses {
		if now := p.w.now(); now >= pause.From {
			p.pause(pause.From + pause.For - now)
		}
	}
}

// pause sleeps, but not beyond the horizon or the end of the process.
func (p *process) pause(d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-p.w.released:
	case <-p.exited:
	}
}

// read takes the messages of a stream, each of which begins with its id.
func (p *process) read(conn net.Conn, t *program.Target) {
	buf := make([]byte, 32*program.KiB)
	var m *history.Message
	failed := func(err error) bool {
		if errors.Is(err, io.EOF) && m != nil {
			p.w.mark(m, &m.EOF, "is followed by io.EOF")
		}
		return err != nil
	}
	for {
		if _, err := io.ReadFull(conn, buf[:4]); failed(err) {
			return
		}
		m = p.w.recordOf(buf)
		for left := m.Size - 4; left > 0; {
			n, err := conn.Read(buf[:min(left, len(buf))])
			if failed(err) {
				return
			}
			left -= n
		}
		p.w.received(m, nil)
		p.work(t, m.Size)
		p.w.done(m)
		if p.w.Flows[m.Flow].Receipt {
			_, _ = conn.Write(buf[:1]) // if this fails, so does the writer's read
		}
	}
}
