package watch

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
)

// Incoming holds the actors of peers that watch local actors. An actor keeps its watchers until they unwatch it. A peer that is gone
// cannot do that, so this table does when its session ends.
type Incoming struct {
	node *Node
	mu   sync.Mutex
	by   map[pair]*endpoint.Endpoint              // the session in which the Watch came
	of   map[*endpoint.Endpoint]map[pair]struct{} // the inverse, without empty sets
}

// pair is the ids of both actors, and the watcher's address.
type pair struct{ watchee, address, watcher string }

// NewIncoming returns an empty table.
func NewIncoming(n *Node) *Incoming {
	return &Incoming{node: n, by: make(map[pair]*endpoint.Endpoint), of: make(map[*endpoint.Endpoint]map[pair]struct{})}
}

// Add records a Watch that is about to be delivered. If the session has ended once that is done, the caller must call Down again.
func (t *Incoming) Add(from *endpoint.Endpoint, watchee string, watcher *actor.PID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := pair{watchee, watcher.Address, watcher.Id}
	t.remove(p)
	if t.of[from] == nil {
		t.of[from] = make(map[pair]struct{})
	}
	t.by[p], t.of[from][p] = from, struct{}{}
}

// Remove forgets a watch that has ended.
func (t *Incoming) Remove(watchee string, watcher *actor.PID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(pair{watchee, watcher.Address, watcher.Id})
}

func (t *Incoming) remove(p pair) {
	from := t.by[p]
	delete(t.by, p)
	if delete(t.of[from], p); len(t.of[from]) == 0 {
		delete(t.of, from)
	}
}

// Down takes a session's watchers off local actors. It holds the lock meanwhile, so that it cannot undo a Watch of the next session.
func (t *Incoming) Down(e *endpoint.Endpoint) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p := range t.of[e] {
		t.remove(p)
		t.node.Post(p.watchee, &actor.Unwatch{Watcher: actor.NewPID(p.address, p.watcher)})
	}
	if len(t.by) == 0 { // a map never shrinks
		t.by = make(map[pair]*endpoint.Endpoint)
	}
}

// Len returns the number of watches.
func (t *Incoming) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.by)
}
