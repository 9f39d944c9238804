// Package peercheck keeps a volume from being created with fewer members than intended. Addresses that are joined by commas stand for one
// peer with several NICs, but that is also how a list of peers reads without its brackets. Only the nodes at those addresses can tell
// which was meant, so such a peer takes no part in the creation until they have.
package peercheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/examples/replicator/internal/replica"
)

const (
	meetTime   = 2 * time.Second // for a node that runs to answer
	retryPause = 100 * time.Millisecond
)

// Check verifies the peers that have several addresses. A nil Check has none. It is safe for concurrent use.
type Check struct{ peers map[replica.Name]*peer }

type peer struct {
	addresses []string      // its name first
	met       chan struct{} // closed when a node has answered at one of them
	done      chan struct{} // closed when err is final
	err       error
}

// answer names the node at an address.
type answer struct{ address, node string }

// Start checks each list of addresses in a goroutine of work, until ctx ends. The node must not know the lists, or it would take an answer
// at one address for one at all of them. Start passes each result to judge, and lets the peer in if that returns nil.
func Start(ctx context.Context, work *sync.WaitGroup, node *actors.Node, lists [][]string, judge func([]string, error) error) *Check {
	c := &Check{peers: make(map[replica.Name]*peer)}
	for _, list := range lists {
		p := &peer{addresses: list, met: make(chan struct{}), done: make(chan struct{})}
		c.peers[replica.Name(list[0])] = p
		work.Go(func() {
			defer close(p.done)
			p.err = p.verify(ctx, work, node)
			if ctx.Err() == nil {
				p.err = judge(list, p.err)
			}
		})
	}
	return c
}

// Running returns the first error about the peers that are running already.
func (c *Check) Running() error {
	if c == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), meetTime)
	defer cancel()
	for _, p := range c.peers {
		select {
		case <-p.met:
		case <-ctx.Done():
		}
	}
	for _, p := range c.peers {
		select {
		case <-p.met:
			<-p.done
			if p.err != nil {
				return p.err
			}
		default:
		}
	}
	return nil
}

// Admits waits until a peer has been checked or ctx ends, and reports whether the peer may take part.
func (c *Check) Admits(ctx context.Context, name replica.Name) bool {
	if c == nil || c.peers[name] == nil {
		return true
	}
	select {
	case <-c.peers[name].done:
		return c.peers[name].err == nil
	case <-ctx.Done():
		return false
	}
}

// verify waits for a node to answer at one of the addresses. Within meetTime it must then answer at each of the others, or advertise it.
func (p *peer) verify(ctx context.Context, work *sync.WaitGroup, node *actors.Node) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(p.addresses))
	for _, address := range p.addresses {
		work.Go(func() { identify(ctx, node, address, answers) })
	}
	name, open := p.addresses[0], slices.Clone(p.addresses)
	var deadline, poll <-chan time.Time
	for len(open) > 0 {
		select {
		case a := <-answers:
			if deadline == nil {
				deadline, poll = time.After(meetTime), time.Tick(retryPause)
				close(p.met)
			}
			if a.node != name {
				return p.refusal(fmt.Sprintf("%s belongs to the node %s, not to %s", a.address, a.node, name))
			}
			open = slices.DeleteFunc(open, func(address string) bool { return address == a.address })
		case <-poll:
		case <-deadline:
			return p.refusal(fmt.Sprintf("%s neither has a rail at %s nor answers there", name, open[0]))
		case <-ctx.Done():
			return ctx.Err()
		}
		advertised := node.PeerAddresses(name)
		open = slices.DeleteFunc(open, func(address string) bool { return slices.Contains(advertised, address) })
	}
	return nil
}

// identify sends one answer, unless ctx ends first.
func identify(ctx context.Context, node *actors.Node, address string, answers chan<- answer) {
	for {
		switch e, err := node.Connect(ctx, address); {
		case err == nil:
			answers <- answer{address, e.Address()}
			return
		case errors.Is(err, endpoint.ErrOwnAddress):
			answers <- answer{address, node.Address()}
			return
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return
		}
	}
}

func (p *peer) refusal(finding string) error {
	return fmt.Errorf("the peer %q is read as one node with %d NICs, but %s. For %[2]d peers write `peers: [%[4]s]` or `--peer %[5]s`. "+
		"For one, give only the address of its first rail, or join those of its rails with commas: `peers: [\"RAIL1,RAIL2\"]`",
		strings.Join(p.addresses, ","), len(p.addresses), finding, strings.Join(p.addresses, ", "), strings.Join(p.addresses, " --peer "))
}
