package inlet

import (
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// origins remembers which peers have sent the one-way messages that a process has yet to handle, so that those which an actor leaves
// behind are counted as lost, and local ones are not. It has every message since the oldest of those.
//
// Owner: Inlet.mu.
type origins struct {
	list   []origin // oldest first, from first on
	first  int
	inline [4]origin // the first backing array of list
	index  *originIndex
}

// originIndex has the peers of the first count origins, by identity. It is made when a message is left behind.
type originIndex struct {
	peers map[uintptr]*string
	count int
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

// add records messages from the peer with that address, before they are posted.
func (o *origins) add(peer *string, messages []any, isRequest func(id string) bool) {
	if o.list == nil {
		o.list = o.inline[:0]
	}
	for _, m := range messages {
		switch sender := actor.UnwrapEnvelopeSender(m); {
		case sender == nil || !isRequest(sender.Id):
			o.list = append(o.list, origin{identityOf(m), peer})
		case len(o.list) > 0:
			o.list = append(o.list, origin{})
		}
	}
}

// keep forgets all but the last n messages.
func (o *origins) keep(n int) {
	first, x := max(o.first, len(o.list)-n), o.index
	if x != nil {
		for i := o.first; i < min(first, x.count); i++ {
			delete(x.peers, o.list[i].message)
		}
	}
	o.first = first
	if 2*first < len(o.list) {
		return
	}
	o.list, o.first = o.list[:copy(o.list, o.list[first:])], 0
	if x != nil {
		x.count = max(x.count-first, 0)
	}
	if len(o.list) == 0 {
		o.index = nil
		if cap(o.list) > maxKept {
			o.list = nil
		}
	}
}

// oneWay returns the peers of the one-way messages among the last n, oldest first, and how many messages follow the last of those.
func (o *origins) oneWay(n int) (peers []string, behind int) {
	for _, m := range o.list[max(o.first, len(o.list)-n):] {
		behind++
		if m.peer != nil {
			peers, behind = append(peers, *m.peer), 0
		}
	}
	return peers, behind
}

// Sender implements local.Origins.
func (l *Inlet) Sender(message any) (peer string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.origins.sender(message)
}

func (o *origins) sender(message any) (peer string, ok bool) {
	if o.index == nil {
		o.index = &originIndex{peers: make(map[uintptr]*string)}
	}
	x := o.index
	for x.count = max(x.count, o.first); x.count < len(o.list); x.count++ {
		x.peers[o.list[x.count].message] = o.list[x.count].peer
	}
	if from := x.peers[identityOf(message)]; from != nil {
		return *from, true
	}
	return "", false
}

// trimOrigins forgets the senders of the messages that have been settled. A stopped actor's are settled before it has reported them, and
// so stay. Called with the lock held.
func (l *Inlet) trimOrigins() {
	if len(l.origins.list) == 0 || l.to.actor != nil && l.to.gone() {
		return
	}
	charged := l.recent.count
	if l.lagging != nil {
		charged += l.lagging.count
	}
	l.origins.keep(charged)
}
