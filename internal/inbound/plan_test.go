package inbound

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/outbound"
)

const mib = 1 << 20

// node is a budget whose peers confirm each Resize at once.
type node struct {
	*Budget
	peers []*Peer
	usage Usage
}

func newNode(limit uint64, peers int) *node {
	n := &node{Budget: NewBudget(Config{Limit: limit, Window: 80 * mib})}
	for range peers {
		p := n.Join()
		p.Open(true)
		n.peers = append(n.peers, p)
	}
	n.settle()
	return n
}

// settle plans until no window changes. A peer repeats its claim until its window has room for it.
func (n *node) settle() {
	for orders := n.Plan(time.Hour, n.usage); len(orders) > 0; orders = n.Plan(time.Hour, n.usage) {
		for _, o := range orders {
			p, d := o.To, o.To.demand
			if o.Kind != outbound.Resize {
				continue
			}
			if p.Held+d.Oldest <= o.Size {
				p.Held += d.Oldest
				p.Memory, d = p.Held, outbound.Demand{}
			}
			d.Resizes = p.resizes
			n.Demand(p, d)
		}
	}
}

// send claims memory for a message, and reports whether it has arrived.
func (n *node) send(p *Peer, cost uint64) bool {
	before := p.Held
	n.Demand(p, outbound.Demand{Resizes: p.resizes, Oldest: cost, Least: cost})
	n.settle()
	return p.Held > before
}

func TestAPeerLeavesMemoryForTheOthers(t *testing.T) {
	n := newNode(32*mib, 300)
	greedy := n.peers[0]
	for n.send(greedy, mib) {
	}
	require.EqualValues(t, 28*mib, greedy.Held)
	require.Equal(t, 1, n.Waiting())
	require.True(t, n.send(n.peers[1], 2*mib))
	require.True(t, n.send(greedy, 8<<10), "it can still reach a healthy actor")
}

func TestAClaimThatCannotFitDelaysNoOther(t *testing.T) {
	n := newNode(128*mib, 3)
	n.usage.Departed = 100 * mib
	require.False(t, n.send(n.peers[0], 64*mib))
	require.True(t, n.send(n.peers[1], 8*mib))
	n.usage.Departed = 0
	n.settle()
	require.EqualValues(t, 64*mib, n.peers[0].Held)
	require.False(t, n.Short())
}

func TestCreditCountsUntilItsHolderConfirms(t *testing.T) {
	n := newNode(128*mib, 2)
	silent := n.peers[0]
	n.Demand(silent, outbound.Demand{Oldest: 70 * mib, Least: 70 * mib})
	require.Len(t, n.Plan(time.Hour, n.usage), 1) // never confirmed
	require.False(t, n.send(n.peers[1], 64*mib))
	require.True(t, n.send(n.peers[1], 64<<10))
	n.Leave(silent)
	require.True(t, n.send(n.peers[1], 64*mib))
}

// A peer says only once that it wants more, and a fast actor leaves nothing of its messages to be seen.
func TestWindowOfABusyPeerGrowsWhenAShortageEnds(t *testing.T) {
	n := newNode(512*mib, 1)
	p := n.peers[0]
	n.usage.Departed = 512 * mib
	n.Demand(p, outbound.Demand{Resizes: p.resizes, More: true})
	n.settle()
	n.Demand(p, outbound.Demand{Resizes: p.resizes, More: true})
	n.settle()
	require.Less(t, p.Size(), uint64(mib))
	require.Empty(t, n.Plan(2*time.Hour, Usage{}), "it may have stopped sending")
	p.Arrived++
	n.Plan(3*time.Hour, Usage{})
	require.Greater(t, p.Size(), uint64(32*mib))
}
