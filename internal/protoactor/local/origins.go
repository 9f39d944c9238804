package local

import (
	"sync"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// Origins remembers which peers have sent the one-way messages that an actor or a router has yet to process, so that those which an actor
// leaves behind are counted as lost, and local ones are not. It is safe for concurrent use.
type Origins struct {
	mu sync.Mutex
	// Owner of the rest: mu.
	list []origin // oldest first, from first on
	// index has the peers of list[:indexed], by identity. It is nil until a message is left behind.
	index          map[uintptr]*string
	first, indexed int
}

// origin keeps no message alive.
type origin struct {
	message uintptr
	peer    *string // nil for a call or future, whose caller learns of its fate
}

// identityOf combines a message's type and address. Each one from a peer is decoded into memory of its own.
func identityOf(message any) uintptr {
	message = actor.UnwrapEnvelopeMessage(message)
	words := (*[2]uintptr)(unsafe.Pointer(&message))
	return words[0]<<16 ^ words[1]
}

// Add records messages from the peer with that address, before they are posted.
func (o *Origins) Add(peer *string, messages []any, isFuture func(id string) bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range messages {
		if isFuture(actor.UnwrapEnvelopeSender(m).GetId()) {
			o.list = append(o.list, origin{})
		} else {
			o.list = append(o.list, origin{identityOf(m), peer})
		}
	}
}

// maxIdleOrigins bounds the capacity that an empty list keeps.
const maxIdleOrigins = 256

// Keep forgets all but the last n messages.
func (o *Origins) Keep(n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	first := max(o.first, len(o.list)-n)
	for i := o.first; i < min(first, o.indexed); i++ {
		delete(o.index, o.list[i].message)
	}
	o.first = first
	if 2*first < len(o.list) {
		return
	}
	o.list, o.first, o.indexed = o.list[:copy(o.list, o.list[first:])], 0, max(o.indexed-first, 0)
	if len(o.list) == 0 {
		o.index = nil
		if cap(o.list) > maxIdleOrigins {
			o.list = nil
		}
	}
}

// Clear forgets all messages, and frees their records.
func (o *Origins) Clear() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list, o.index, o.first, o.indexed = nil, nil, 0, 0
}

// Sender returns the peer that has sent a one-way message. ok is false for any other message.
func (o *Origins) Sender(message any) (peer string, ok bool) {
	if o == nil {
		return "", false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.index == nil {
		o.index = make(map[uintptr]*string)
	}
	for o.indexed = max(o.indexed, o.first); o.indexed < len(o.list); o.indexed++ {
		o.index[o.list[o.indexed].message] = o.list[o.indexed].peer
	}
	if from := o.index[identityOf(message)]; from != nil {
		return *from, true
	}
	return "", false
}

// OneWay returns the peers of the one-way messages among the last n, oldest first, and how many messages follow the last of those.
func (o *Origins) OneWay(n int) (peers []string, behind int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range o.list[max(o.first, len(o.list)-n):] {
		behind++
		if m.peer != nil {
			peers, behind = append(peers, *m.peer), 0
		}
	}
	return peers, behind
}

// TrackStop makes an actor report what it leaves in its mailbox when it stops. It reports false if the actor is still being spawned.
func TrackStop(p *actor.ActorProcess) bool {
	if protoactor.MailboxOf(p).Spawning() {
		return false
	}
	protoactor.HookAtStop(p)
	if protoactor.Stopping(p) { // its mailbox may have taken the Stop already
		follow(p)
	}
	return true
}

// TrackRoutee is TrackStop for an actor that gets messages through a router, which has those origins.
func TrackRoutee(p *actor.ActorProcess, router *Origins) {
	if l := follow(p); l != nil {
		l.routed.Store(router)
	}
}

// findOrigins is called before the actor stops, since its node forgets it soon after.
func (l *Life) findOrigins() {
	if o := Incidents.OriginsOf(l.System, l.Self.Id, l.process); o != nil {
		l.direct = o
	}
}

// leave reports a message that the actor has left in its mailbox, which protoactor would discard silently.
func (l *Life) leave(message any) {
	switch actor.UnwrapEnvelopeMessage(message).(type) {
	case *actor.PoisonPill, *actor.ReceiveTimeout: // they are moot
		return
	}
	l.findOrigins() // the first message from a peer may have come since
	peer, remote := l.direct.Sender(message)
	if !remote {
		peer, remote = l.routed.Load().Sender(message)
	}
	if remote {
		Incidents.Left(l.System, l.Self.Id, peer)
	}
	l.deadLetter(message)
}
