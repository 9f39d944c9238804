package actors

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/protoactor"
)

// mostPosted is how many messages go into a mailbox together.
const mostPosted = 32

// mostIdle is how many idle mailboxes get messages before they are started.
const mostIdle = 16

// posting posts what has come together. Messages for one actor go into its mailbox together, so that this and the window's account are
// locked once for all of them. Idle mailboxes are started at the end: to wake somebody takes a reader as long as dozens of messages.
type posting struct {
	node     *Node
	from     *endpoint.Endpoint
	messages [mostPosted]any
	of       [mostPosted]*session.Delivery // what each message came as
	n        int
	idle     [mostIdle]*inbox // to be started
	idles    int
}

func (p *posting) add(d *session.Delivery, message any) {
	p.messages[p.n], p.of[p.n] = message, d
	if p.n++; p.n == mostPosted {
		p.post()
	}
}

// post posts what there is. What the messages have cost of the window comes back when the actor has processed them, or at once where no
// actor will.
func (p *posting) post() {
	n, of, messages := p.node, p.of[:p.n], p.messages[:p.n]
	if len(of) == 0 {
		return
	}
	p.n = 0
	defer p.giveBack(of)
	defer n.contain(p.from, of...)
	l := n.inlet(p.from, of[0].Target)
	if l == nil || !p.admit(l, of) {
		p.send(n.localPID(of[0].Target.S), of, messages)
		return
	}
	defer l.posted(len(of))
	if box, ok := l.box.Box.(*inbox); ok && protoactor.SendsPlainly(n.system.Root) {
		p.postTo(box, messages)
		return
	}
	p.send(l.pid, of, messages)
}

// giveBack gives back what no mailbox has taken.
func (p *posting) giveBack(of []*session.Delivery) {
	for _, d := range of {
		p.node.giveBack(p.from, d)
	}
}

func (p *posting) postTo(box *inbox, messages []any) {
	if box.post(messages) {
		p.idle[p.idles] = box
		if p.idles++; p.idles == mostIdle {
			p.start()
		}
	}
}

// start has the mailboxes processed that were idle.
func (p *posting) start() {
	idle := p.idle[:p.idles]
	p.idles = 0
	for _, box := range idle {
		p.startOne(box)
	}
}

func (p *posting) startOne(box *inbox) {
	defer p.node.contain(p.from)
	box.Start()
}

// admit has the inlet note the messages. False: no actor has the name now.
func (p *posting) admit(l *inlet, of []*session.Delivery) bool {
	g, ok := l.take(of)
	if ok {
		l.in.give(l, g)
	}
	return ok
}

// send posts message by message, as any sender here would. A mailbox of another kind may hold this goroutine up until others have
// processed something.
func (p *posting) send(to *actor.PID, of []*session.Delivery, messages []any) {
	p.start()
	if isFuture(to.Id) {
		p.node.futures.answered(to.Id)
	}
	for i, m := range messages {
		p.sendOne(to, of[i], m)
	}
}

func (p *posting) sendOne(to *actor.PID, d *session.Delivery, message any) {
	defer p.node.contain(p.from, d)
	p.node.system.Root.Send(to, message)
}
