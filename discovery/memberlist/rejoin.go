package memberlist

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	hashicorp "github.com/hashicorp/memberlist"
)

// Gossip forgets a member soon after it fails, so the sides of a long partition never meet again by themselves. Every member therefore
// keeps calling its seeds and the members that it lost.

const (
	// rejoinProbes is the time between rounds, in probe intervals: 3 s by default. Each round calls at most rejoinCalls addresses.
	rejoinProbes = 3
	rejoinCalls  = 3
	// The last maxLost failed members are remembered, each for lostFor.
	maxLost = 64
	lostFor = 24 * time.Hour
	// The last maxLeft members that have left are remembered.
	maxLeft = 4096
)

type member struct {
	gossip  string // where its list listens
	node    string
	leaving bool
	lostAt  time.Time // in roster.lost
}

// roster copies what the list's events say; the list's own records may change while they are read.
type roster struct {
	mu      sync.Mutex
	present map[string]member // by name
	lost    []member          // oldest first
	left    []string          // node addresses, oldest first
}

func (r *roster) update(n *hashicorp.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.present[n.Name] = member{gossip: n.Address(), node: string(n.Meta)}
	r.lost = slices.DeleteFunc(r.lost, func(m member) bool { return m.gossip == n.Address() })
	r.left = slices.DeleteFunc(r.left, func(node string) bool { return node == string(n.Meta) })
}

// remove remembers the member, unless it left on purpose: another cluster may get its address.
func (r *roster) remove(n *hashicorp.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer delete(r.present, n.Name)
	if !r.present[n.Name].leaving {
		r.lost = append(r.lost[max(0, len(r.lost)+1-maxLost):], member{gossip: n.Address(), node: string(n.Meta), lostAt: time.Now()})
	}
}

// leaves takes a member's goodbye. The list may have reported the member's departure first.
func (r *roster) leaves(gossip string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, m := range r.present {
		if m.gossip == gossip {
			m.leaving = true
			r.present[name] = m
			r.noteLeft(m.node)
		}
	}
	if i := slices.IndexFunc(r.lost, func(m member) bool { return m.gossip == gossip }); i >= 0 {
		r.noteLeft(r.lost[i].node)
		r.lost = slices.Delete(r.lost, i, i+1)
	}
}

// noteLeft is called with the lock held.
func (r *roster) noteLeft(node string) {
	r.left = append(r.left[max(0, len(r.left)+1-maxLeft):], node)
}

func (r *roster) hasLeft(node string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.left, node)
}

func (r *roster) members() []member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.present))
}

// absent returns the seeds and lost members that are not known to be members now.
func (r *roster) absent(seeds []string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	addresses := slices.Clone(seeds)
	for _, m := range r.lost {
		if time.Since(m.lostAt) < lostFor && !slices.Contains(addresses, m.gossip) {
			addresses = append(addresses, m.gossip)
		}
	}
	for _, m := range r.present {
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return a == m.gossip })
	}
	return addresses
}

// rejoin runs until Leave. A call to a silent address must not delay the others, so each has a goroutine, which the list's TCPTimeout ends.
func (f *Finder) rejoin(every time.Duration) {
	for tick := time.Tick(every); ; {
		select {
		case <-f.leaving:
			return
		case <-tick:
		}
		absent := f.roster.absent(f.seeds)
		for _, i := range rand.Perm(len(absent))[:min(rejoinCalls, len(absent))] {
			go func() { _, _ = f.list.Join(absent[i : i+1]) }() // the list logs a failure, and a later round retries
		}
	}
}
