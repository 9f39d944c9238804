package world

import (
	"fmt"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/network"
	"railyard/test/nodes/releases/internal/program"
)

// watchFirstTarget is the actor of program.Node.Watches.
func (p *process) watchFirstTarget(c actor.Context) {
	w := p.w
	switch c.Message().(type) {
	case *actor.Started:
		c.Watch(actor.NewPID(network.Address(w.Targets[0].Node, 0), w.actorName(0, 0)))
	case *actor.Terminated:
		w.tracef("node %d gets Terminated", p.index)
		w.stamp(&w.fates[p.index].Terminated)
	}
}

// watch is a watcher and its worker, which responds to one request and stops.
type watch struct {
	*sender
	request         history.Message
	watcher, worker string
	notice          atomic.Pointer[history.Message] // of the worker's Terminated
}

// watch starts both actors. Every other watcher has a mailbox that reports what enters it, which a node feeds in another way.
func (s *sender) watch(request history.Message) {
	v := &watch{sender: s, request: request}
	v.watcher = fmt.Sprintf("watcher%d-%d", s.flow, s.sent)
	v.worker = fmt.Sprintf("worker%d-%d", s.flow, s.sent)
	v.request.Op, v.request.Sender, v.request.Actor, v.request.Target = program.Post, v.watcher, v.worker, history.None
	var options []actor.PropsOption
	if (s.sent+int(s.w.Seed))%2 == 0 {
		options = append(options, actor.WithMailbox(actor.Unbounded(v)))
	}
	must(s.w.first[request.To].root.SpawnNamed(actor.PropsFromFunc(v.work), v.worker))
	must(s.root.SpawnNamed(actor.PropsFromFunc(v.observe, options...), v.watcher))
}

func (v *watch) observe(c actor.Context) {
	w := v.w
	if _, started := c.Message().(*actor.Started); started {
		worker, m := actor.NewPID(v.address, v.worker), w.offer(v.request)
		c.Watch(worker)
		c.Request(worker, &note{w.payload(m)})
		w.returned(m)
	} else if m := v.recordOf(c.Message()); m != nil {
		w.received(m, payloadOf(c.Message()))
		w.done(m)
	}
}

func (v *watch) work(c actor.Context) {
	w := v.w
	request := w.recordOf(c.Message())
	if request == nil {
		return
	}
	w.received(request, payloadOf(c.Message()))
	draft := history.Message{Flow: v.flow, Op: program.Post, Size: v.Reply, From: request.To, To: request.From, Sender: v.worker,
		Actor: v.watcher, Target: history.None, Parent: request.ID, Call: history.None}
	var reply *history.Message
	for range max(v.Results, 1) {
		reply = w.offer(draft)
		c.Respond(&note{w.payload(reply)})
		w.returned(reply)
	}
	draft.Op, draft.Size, draft.Parent = program.Notice, 0, reply.ID
	v.notice.Store(w.offer(draft))
	c.Stop(c.Self())
	w.done(request)
}

func (v *watch) recordOf(message any) *history.Message {
	if _, terminated := message.(*actor.Terminated); terminated {
		return v.notice.Load()
	}
	return v.w.recordOf(message)
}

// MessagePosted implements actor.MailboxMiddleware, as do the next three.
func (v *watch) MessagePosted(message any) {
	if m := v.recordOf(actor.UnwrapEnvelopeMessage(message)); m != nil {
		v.w.mark(m, &m.Posted, "posted")
	}
}

func (*watch) MailboxStarted()     {}
func (*watch) MessageReceived(any) {}
func (*watch) MailboxEmpty()       {}
