package grain

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/emptypb"

	"railyard/actors"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
)

// A member with a stuck grain has to say goodbye, or all its other grains would wait as after a crash. So it first has the others fence
// that grain off: they start it nowhere while the leaver's node lasts, and for a while after.

// fenceEvery is how often a leaver renews its fence.
const fenceEvery = time.Second

// fences has the grains that members which have left may still run, by those members' addresses. Owner: the placement actor.
type fences map[string]fence

type fence struct {
	id     string
	grains map[string]bool
	until  time.Time
}

func (fs fences) set(m *clusterpb.Fence) {
	f := fence{id: m.GetId(), grains: make(map[string]bool), until: time.Now().Add(time.Duration(m.GetLastsNs()))}
	for _, key := range m.GetGrains() {
		f.grains[key] = true
	}
	fs[m.GetAddress()] = f
}

// follow drops the fences of the leavers whose addresses have successors.
func (fs fences) follow(v *view) {
	maps.DeleteFunc(fs, func(address string, f fence) bool { return v.has(address) && v.members[address].GetId() != f.id })
}

// any reports whether a grain is fenced off.
func (fs fences) any() bool {
	maps.DeleteFunc(fs, func(_ string, f fence) bool { return len(f.grains) == 0 || time.Now().After(f.until) })
	return len(fs) > 0
}

func (fs fences) obstacle(id *cluster.ClusterIdentity) error {
	if !fs.any() {
		return nil
	}
	for address, f := range fs {
		if f.grains[id.AsKey()] {
			return fmt.Errorf("%s has left, and may still be running the grain", address)
		}
	}
	return nil
}

// stragglers asks the placement actor for the keys of its grains. It has a buffer.
type stragglers chan []string

func (p *placement) keys() (keys []string) {
	for _, a := range p.grains {
		keys = append(keys, a.id.AsKey())
	}
	return keys
}

// fenceOff reports whether a member has taken a fence around this one's grains. The others ask that member before they start any.
func (l *lookup) fenceOff(b budget, stopped <-chan struct{}) bool {
	self := l.node.Address()
	id := l.view.Load().members[self].GetId()
	if id == "" || !l.tellFence(id, b.tell, b.fence()) {
		return false
	}
	go func() {
		for over := false; !over; {
			select {
			case <-l.life.Done():
				return
			case <-stopped:
				over = true
			case <-time.After(fenceEvery):
			}
			l.tellFence(id, fenceEvery, b.fence())
		}
	}()
	return true
}

// tellFence sends each member the grains that still run here, and reports whether any has understood.
func (l *lookup) tellFence(id string, limit, grace time.Duration) bool {
	ctx, cancel := context.WithTimeout(actors.FailFast(l.life), limit)
	defer cancel()
	self, keys := l.node.Address(), make(stragglers, 1)
	fence := &clusterpb.Fence{Address: self, Id: id, LastsNs: int64(fenceEvery + grace)}
	l.cluster.ActorSystem.Root.Send(l.placement, keys)
	select {
	case fence.Grains = <-keys:
	case <-ctx.Done():
		return false
	}
	var calls sync.WaitGroup
	var taken atomic.Bool
	for member := range l.view.Load().members {
		if member != self {
			calls.Go(func() {
				_, err := actors.Ask[*emptypb.Empty](ctx, l.node, actor.NewPID(member, nodeapi.ClaimsID), &clusterpb.Claim{Fence: fence})
				taken.CompareAndSwap(false, err == nil)
			})
		}
	}
	calls.Wait()
	return taken.Load()
}
