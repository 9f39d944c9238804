package grain

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/emptypb"

	"railyard/actors/internal/clusterpb"
	"railyard/internal/cause"
)

const (
	// maxReported bounds the bytes of the keys of stopping grains in a claim.
	maxReported = 16 << 10
	// maxRelays bounds the requests that a member relays at once.
	maxRelays = 1024
)

// placement is the actor that is the parent of a member's grains.
type placement struct {
	*lookup
	claims   claims
	grains   map[grainKey]*activation
	byID     map[string]*activation // by actor id
	stopping map[*activation]bool
	relays   chan struct{} // a semaphore
	// leaving is set by the first leave. Those in leaves wait for the last grain.
	leaving bool
	leaves  []leave
}

type grainKey struct{ kind, identity string }

func keyOf(id *cluster.ClusterIdentity) grainKey { return grainKey{id.GetKind(), id.GetIdentity()} }

type activation struct {
	id  *cluster.ClusterIdentity
	pid *actor.PID
}

// leave stops all grains for good. After that, stopped is closed, or with last the placement actor stops.
type leave struct {
	stopped chan struct{}
	last    bool
}

func newPlacement(l *lookup, first *ownView) *placement {
	return &placement{
		lookup: l, claims: claims{self: l.node.Address(), current: first}, relays: make(chan struct{}, maxRelays),
		grains: make(map[grainKey]*activation), byID: make(map[string]*activation), stopping: make(map[*activation]bool),
	}
}

func (p *placement) receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *ownView:
		p.claims.quorum = p.hooks.Status().Quorum
		p.claims.change(m)
		p.release(func(id *cluster.ClusterIdentity) bool { return m.owner(id) != p.node.Address() })
		for member := range p.claims.open {
			go p.poll(m, member)
		}
	case *answer:
		p.claims.note(m)
	case *emptypb.Empty:
		c.Respond(p.claim())
	case *cluster.ActivationRequest:
		p.serve(c, m)
	case *actor.Terminated:
		p.forget(m.GetWho())
	case leave:
		p.leaving = true
		p.leaves = append(p.leaves, m)
		p.release(func(*cluster.ClusterIdentity) bool { return true })
	}
	if len(p.grains) > 0 {
		return
	}
	for _, l := range p.leaves {
		if l.last {
			c.Stop(c.Self())
		} else {
			close(l.stopped)
		}
	}
	p.leaves = nil
}

// claim returns what this member may be running.
func (p *placement) claim() *clusterpb.Claim {
	claim := encodeClaim(p.claims.current.view)
	size := 0
	for a := range p.stopping {
		key := a.id.AsKey()
		if size += len(key); size > maxReported {
			claim.Stopping = nil
			claim.StoppingOmitted = true
			break
		}
		claim.Stopping = append(claim.Stopping, key)
	}
	return claim
}

func (p *placement) serve(c actor.Context, request *cluster.ActivationRequest) {
	id := request.GetClusterIdentity()
	if id == nil || c.Sender() == nil {
		return
	}
	pid, err := p.start(c, id)
	if err != nil && p.shouldRelay(request) {
		select {
		case p.relays <- struct{}{}:
			go p.relay(p.claims.current, request, c.Sender())
			return
		default:
		}
	}
	c.Respond(response(request, pid, err))
}

// start returns the grain's activation, which it starts if it may.
func (p *placement) start(c actor.Context, id *cluster.ClusterIdentity) (*actor.PID, error) {
	self, v := p.node.Address(), p.claims.current
	running := p.grains[keyOf(id)]
	noQuorum := p.noQuorum()
	kind, known := p.cluster.TryGetClusterKind(id.GetKind())
	switch {
	case p.stopping[running]:
		return nil, fmt.Errorf("%s is still stopping the grain", self)
	case running != nil:
		return running.pid, nil
	case p.leaving:
		return nil, fmt.Errorf("%s is leaving the cluster", self)
	case !v.has(self) && noQuorum != nil:
		return nil, noQuorum
	case !known || v.owner(id) != self:
		return nil, fmt.Errorf("%s does not take itself for the grain's owner", self)
	}
	if err := p.claims.obstacle(id); err != nil {
		return nil, err
	}
	a := &activation{id: id, pid: c.SpawnPrefix(cluster.WithClusterIdentity(kind.Props, id), id.GetIdentity())}
	p.grains[keyOf(id)] = a
	p.byID[a.pid.GetId()] = a
	kind.Inc()
	return a.pid, nil
}

// shouldRelay reports whether this member takes over the search for a grain that it cannot start. A caller's view may stay outdated for
// long, and disthash does not ask again.
func (p *placement) shouldRelay(request *cluster.ActivationRequest) bool {
	self, v := p.node.Address(), p.claims.current
	switch request.GetRequestId() {
	case relayed:
		return false
	case direct: // a member that is not in its own view knows less than its caller
		owner := v.owner(request.GetClusterIdentity())
		return v.has(self) && owner != self && owner != ""
	default:
		return true
	}
}

func (p *placement) relay(v *ownView, request *cluster.ActivationRequest, caller *actor.PID) {
	defer func() { <-p.relays }()
	ctx, cancel := context.WithTimeout(context.Background(), relayLimit)
	defer cancel()
	var pid *actor.PID
	var err error
	if id := request.GetClusterIdentity(); request.GetRequestId() == direct { // its sender asks again by itself
		pid, err = p.activate(ctx, v, id, relayed)
	} else {
		pid, err = p.find(ctx, id, relayed)
	}
	p.cluster.ActorSystem.Root.Send(caller, response(request, pid, err))
}

// response returns the reply in the form that the caller understands.
func response(request *cluster.ActivationRequest, pid *actor.PID, err error) any {
	if mark := request.GetRequestId(); err != nil && (mark == direct || mark == relayed) {
		return cause.New(err.Error()) // only the text: the kinds would describe this node
	}
	return &cluster.ActivationResponse{Pid: pid, Failed: err != nil}
}

// release stops the chosen grains once they have processed their mailboxes.
func (p *placement) release(chosen func(*cluster.ClusterIdentity) bool) {
	for _, a := range p.grains {
		if !p.stopping[a] && chosen(a.id) {
			p.stopping[a] = true
			go p.cluster.ActorSystem.Root.Poison(a.pid) // it waits while a bounded mailbox is full
		}
	}
}

// forget tells the members that a grain has stopped, so that they drop its PID. Those that miss it find out by a dead letter.
func (p *placement) forget(pid *actor.PID) {
	a := p.byID[pid.GetId()]
	if a == nil {
		return
	}
	delete(p.byID, pid.GetId())
	delete(p.grains, keyOf(a.id))
	delete(p.stopping, a)
	p.cluster.GetClusterKind(a.id.GetKind()).Dec()
	event := &cluster.ActivationTerminated{Pid: a.pid, ClusterIdentity: a.id}
	p.cluster.ActorSystem.EventStream.Publish(event)
	self, v := p.node.Address(), p.claims.current
	if !v.has(self) {
		return
	}
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	for address := range v.members {
		if address != self {
			_ = p.node.Send(noWait, actor.NewPID(address, "eventstream"), event)
		}
	}
}
