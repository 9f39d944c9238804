package inbound

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/wire"
)

const mib = 1 << 20

// node is a budget whose peers confirm each Resize at once, unless they are absent.
type node struct {
	*Budget
	peers  []*Peer
	usage  Usage
	clock  time.Duration
	absent map[*Peer]bool
	// wants holds what each peer asks for. A claim is repeated until the window has room for it, and the message then arrives.
	wants  map[*Peer]wire.Demand
	pauses map[string]uint64 // the allowance at each paused actor
}

func newNode(limit uint64, peers int) *node {
	n := &node{Budget: NewBudget(Config{Limit: limit, Window: 80 * mib}), clock: time.Hour,
		absent: make(map[*Peer]bool), wants: make(map[*Peer]wire.Demand), pauses: make(map[string]uint64)}
	for range peers {
		p := n.Join()
		p.Open()
		n.peers = append(n.peers, p)
	}
	n.settle()
	return n
}

// settle plans until no window changes.
func (n *node) settle() {
	for rounds, orders := 0, n.Plan(n.clock, n.usage); len(orders) > 0; orders = n.Plan(n.clock, n.usage) {
		if rounds++; rounds > 1000 {
			panic("the windows oscillate")
		}
		for _, o := range orders {
			switch p := o.To; {
			case o.Kind == wire.WindowPause:
				n.pauses[o.Actor] = o.Size
			case o.Kind == wire.WindowResume:
				delete(n.pauses, o.Actor)
			case o.Kind == wire.WindowResize && !n.absent[p]:
				d := n.wants[p]
				if d.Oldest > 0 && p.Held+d.Oldest <= o.Size {
					hold(p, d.Oldest)
					d = wire.Demand{}
				}
				n.ask(p, d)
			}
		}
	}
}

func (n *node) wait(d time.Duration) {
	n.clock += d
	n.settle()
}

func (n *node) ask(p *Peer, d wire.Demand) {
	d.Resizes = p.resizes
	n.wants[p] = d
	n.Demand(p, d)
}

func hold(p *Peer, cost uint64) {
	p.Held, p.Memory, p.Arrived = p.Held+cost, p.Memory+cost, p.Arrived+cost
}

// send claims memory for a message, and reports whether it has arrived.
func (n *node) send(p *Peer, cost uint64) bool {
	before := p.Held
	if before+cost <= p.Size() {
		hold(p, cost)
		return true
	}
	n.ask(p, wire.Demand{Oldest: cost, Least: cost, More: true})
	n.settle()
	return p.Held > before
}

// stream has a peer say that its window is too small for a fast actor, and returns the window that it gets.
func (n *node) stream(p *Peer) uint64 {
	p.Arrived += p.Size() / 2
	n.ask(p, wire.Demand{More: true})
	n.settle()
	return p.Size()
}

func TestAPeerLeavesMemoryForTheOthers(t *testing.T) {
	n := newNode(32*mib, 300)
	greedy := n.peers[0]
	for n.send(greedy, mib) {
	}
	require.EqualValues(t, 28*mib, greedy.Held)
	require.Equal(t, 1, n.Waiting())
	require.True(t, n.send(n.peers[1], 2*mib))
	require.True(t, n.send(greedy, 2<<10), "it can still reach a healthy actor")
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

func TestCreditFollowsDemand(t *testing.T) {
	n := newNode(512*mib, 2)
	require.True(t, n.send(n.peers[0], 2*mib))
	require.Less(t, n.peers[0].Size(), uint64(10*mib), "one message")
	require.EqualValues(t, 80*mib, n.stream(n.peers[1]), "a stream of them")
}

func TestLightPeersLeaveABulkSenderItsWindow(t *testing.T) {
	n := newNode(512*mib, 150)
	for range 3 {
		for _, p := range n.peers[1:] {
			hold(p, 200)
		}
		require.EqualValues(t, 80*mib, n.stream(n.peers[0]))
		n.wait(time.Second)
	}
}

func TestEachBlockedPeerGetsItsShare(t *testing.T) {
	n := newNode(512*mib, 20)
	for range 8 {
		for _, p := range n.peers {
			n.stream(p)
		}
		n.wait(100 * time.Millisecond)
	}
	const fair = 512 * mib / 3 / 20
	for _, p := range n.peers {
		require.GreaterOrEqual(t, p.Size(), uint64(fair/4*3))
	}
}

func TestCreditThatOthersDoNotAskForGoesToABlockedPeer(t *testing.T) {
	n := newNode(512*mib, 20)
	for _, p := range n.peers[1:] {
		n.send(p, 2*mib)
		p.Held, p.Memory, p.Arrived = 0, 0, 100*mib
	}
	n.stream(n.peers[0])
	require.Greater(t, n.stream(n.peers[0]), uint64(40*mib))
}

func TestPeersOnSlowLinksLeaveADistantOneItsWindow(t *testing.T) {
	n := newNode(512*mib, 13)
	distant := n.peers[0]
	distant.RoundTrip = 200 * time.Millisecond
	for range 20 {
		for _, p := range n.peers[1:] {
			p.Arrived += 2 * mib // whatever its window
			n.ask(p, wire.Demand{More: true})
		}
		n.stream(distant)
		n.wait(distant.RoundTrip)
	}
	require.Greater(t, distant.Size(), uint64(40*mib))
}

func TestCreditAllowsForTheMemoryOfTinyMessages(t *testing.T) {
	n := newNode(16*mib, 4)
	for range 20 {
		for _, p := range n.peers {
			cost := less(p.Size(), p.Held)
			hold(p, cost)
			p.Memory += 3 * cost
			n.stream(p)
		}
		n.settle()
	}
	require.Greater(t, n.spare(), uint64(mib/2))
}

func TestASmallerClaimGoesFirstButNotForever(t *testing.T) {
	n := newNode(128*mib, 3)
	holder, large, small := n.peers[0], n.peers[1], n.peers[2]
	n.absent[holder] = true
	n.send(holder, 50*mib)
	require.False(t, n.send(large, 64*mib))
	passed := 0
	for ; n.send(small, 4*mib); passed++ {
		small.Held, small.Memory, small.size, small.bound = 0, 0, 0, 0
		require.Less(t, passed, 40)
	}
	require.Positive(t, passed)
}

func TestCreditThatIsNotReturnedCountsForASecond(t *testing.T) {
	n := newNode(128*mib, 2)
	absent, other := n.peers[0], n.peers[1]
	n.absent[absent] = true
	n.send(absent, 70*mib)
	require.False(t, n.send(other, 64*mib))
	require.True(t, n.Reclaiming())
	require.Equal(t, []*Peer{absent, other}, n.Watched())
	n.wait(period - time.Millisecond)
	require.Zero(t, other.Held)
	n.wait(time.Millisecond)
	require.EqualValues(t, 64*mib, other.Held)
}

func TestASilentClaimantWaitsUntilItIsHeard(t *testing.T) {
	n := newNode(512*mib, 1)
	p := n.peers[0]
	p.Silent = true
	n.ask(p, wire.Demand{Oldest: 64 * mib, Least: 64 * mib})
	n.settle()
	require.Zero(t, p.Held)
	require.True(t, n.Reclaiming())
	require.Contains(t, n.Watched(), p)
	p.Silent = false
	n.wait(time.Millisecond)
	require.EqualValues(t, 64*mib, p.Held)
}

// Peers that take long to deliver are granted twice the budget at most, and leave room for smaller messages. Silent ones have no limit,
// since any number of them may have exited.
func TestOverdueCreditIsBoundedUnlessItsPeersAreSilent(t *testing.T) {
	const limit, cost, slow = 512 * mib, 64 * mib, 40
	for _, silent := range []bool{false, true} {
		n := newNode(limit, slow+1)
		for _, p := range n.peers[1:] {
			n.absent[p], p.Silent = true, silent
			n.send(p, cost)
		}
		for range 2 * slow {
			n.wait(period)
		}
		if silent {
			require.Zero(t, n.Waiting())
		} else {
			require.LessOrEqual(t, n.Promised(), uint64(2*limit))
		}
		require.True(t, n.send(n.peers[0], 8*mib))
	}
}

func TestTheLastEighthIsForThoseWhoHoldLittle(t *testing.T) {
	n := newNode(512*mib, 2)
	heavy, light := n.peers[0], n.peers[1]
	require.True(t, n.send(heavy, 50*mib))
	n.usage.Departed = 400 * mib
	n.wait(2 * time.Second)
	before := heavy.Size()
	require.LessOrEqual(t, n.stream(heavy), before)
	require.Greater(t, n.stream(light), uint64(8*mib))
}

// Each message goes to another stuck actor, so each is a claim.
func TestClaimsOfHeavyPeersLeaveAReserve(t *testing.T) {
	n := newNode(64*mib, 40)
	for sent := true; sent; {
		sent = false
		for _, p := range n.peers[:10] {
			sent = n.send(p, 32<<10) || sent
		}
	}
	require.Greater(t, n.spare(), uint64(2*mib)) // credit that was granted before may take a part of the reserve
	require.True(t, n.send(n.peers[0], 1<<10))
	require.True(t, n.send(n.peers[39], mib))
}

func TestOnlySendersDivideTheAllowance(t *testing.T) {
	allowance := func(peers, senders int) uint64 {
		n := newNode(512*mib, peers)
		for _, p := range n.peers[:senders] {
			hold(p, 160*mib/uint64(senders))
		}
		n.settle()
		return n.allowance(Holder{"a", 160 * mib})
	}
	require.Equal(t, allowance(8, 8), allowance(200, 8))
	require.Equal(t, allowance(8, 8)/10, allowance(200, 80))
}

func TestAPeerHearsOfAPauseOnlyOnceItsWindowMatters(t *testing.T) {
	n := newNode(512*mib, 1)
	n.usage = Usage{Departed: 130 * mib, Actors: []Holder{{"a", 130 * mib}}}
	n.settle()
	require.Equal(t, []string{"a"}, n.Paused())
	require.Empty(t, n.pauses)
	n.ask(n.peers[0], wire.Demand{More: true})
	orders := n.Plan(n.clock, n.usage)
	require.Len(t, orders, 2)
	require.Equal(t, []wire.WindowKind{wire.WindowPause, wire.WindowResize}, []wire.WindowKind{orders[0].Kind, orders[1].Kind})
}

func TestAPeerThatJoinsDuringAPauseStartsWithTheAllowance(t *testing.T) {
	n := newNode(512*mib, 1)
	for held, want := range map[uint64]uint64{300 * mib: leastAllowance, 384 * mib: 0} {
		n.usage = Usage{Departed: held, Actors: []Holder{{"a", held}}}
		n.settle()
		p := n.Join()
		require.Equal(t, want, p.Size())
		p.Open()
		n.settle()
		require.EqualValues(t, maxIdleWindow, p.Size())
	}
}

func TestFirstWindowsShrinkLast(t *testing.T) {
	n := newNode(32*mib, 12)
	first, large := n.peers[3].Size(), n.stream(n.peers[4])
	n.ask(n.peers[4], wire.Demand{})
	for _, p := range n.peers[5:] {
		n.wait(2 * time.Second)
		n.wait(2 * time.Second)
		n.stream(p)
		n.ask(p, wire.Demand{})
	}
	require.Less(t, n.peers[4].Size(), large/2)
	require.Equal(t, first, n.peers[3].Size())
}

func TestAllowanceFallsAsAPausedActorFills(t *testing.T) {
	n := newNode(512*mib, 1)
	n.stream(n.peers[0])
	allowanceAt := func(bytes uint64) (uint64, bool) {
		n.usage = Usage{Departed: bytes, Actors: []Holder{{"a", bytes}}}
		n.settle()
		allowance, paused := n.pauses["a"]
		return allowance, paused
	}
	_, paused := allowanceAt(120 * mib)
	require.False(t, paused)
	first, _ := allowanceAt(130 * mib)
	require.Greater(t, first, uint64(3*mib))
	later, _ := allowanceAt(230 * mib)
	require.Less(t, later, first/2)
	last, paused := allowanceAt(384 * mib)
	require.True(t, paused && last == 0)
	_, paused = allowanceAt(100 * mib)
	require.False(t, paused)
}

// A peer says only once that it wants more.
func TestWindowOfABlockedPeerGrowsWhenAShortageEnds(t *testing.T) {
	n := newNode(512*mib, 1)
	n.usage.Departed = 512 * mib
	require.Less(t, n.stream(n.peers[0]), uint64(mib))
	n.usage.Departed = 0
	n.wait(time.Hour)
	require.Greater(t, n.peers[0].Size(), uint64(32*mib))
}

// A flush passes a pause with any allowance, so even the last byte of one must be withdrawn.
func TestAnAllowanceEndsAtThreeQuarters(t *testing.T) {
	const limit = 1 << 20
	b := NewBudget(Config{Limit: limit, Window: limit})
	for _, margin := range []uint64{64, 0} {
		held := limit/4*3 - margin
		b.Plan(0, Usage{Departed: held, Actors: []Holder{{"stuck", held}}})
		require.Equal(t, margin > 0, b.Passing() > 0)
	}
}
