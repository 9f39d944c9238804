package memberlist_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hashicorp "github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"railyard/discovery/memberlist"
)

// partition drops gossip between its two sides while it is on.
type partition struct {
	on    atomic.Bool
	sides sync.Map // by gossip address
}

type partitioned struct {
	hashicorp.Transport
	*partition
	side int
}

func (p partitioned) blocked(address string) bool {
	side, _ := p.sides.Load(address)
	return p.on.Load() && side != p.side
}

func (p partitioned) WriteTo(b []byte, address string) (time.Time, error) {
	if p.blocked(address) {
		return time.Now(), nil
	}
	return p.Transport.WriteTo(b, address)
}

func (p partitioned) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	if p.blocked(address) {
		return nil, errors.New("partitioned")
	}
	return p.Transport.DialTimeout(address, timeout)
}

// join starts a member that forgets failed members at once, as it would in a long partition.
func (p *partition) join(t *testing.T, n int, seeds ...string) *memberlist.Finder {
	transport, err := hashicorp.NewNetTransport(&hashicorp.NetTransportConfig{BindAddrs: []string{"127.0.0.1"}, Logger: log.New(io.Discard, "", 0)})
	require.NoError(t, err)
	f, err := memberlist.Join(memberlist.Config{Node: fmt.Sprint("node:", n), Bind: "127.0.0.1:0", Seeds: seeds, Secret: []byte(t.Name()),
		Change: func(c *hashicorp.Config) { p.configure(c, transport, n%2) }})
	require.NoError(t, err)
	p.sides.Store(f.Bound(), n%2)
	return f
}

func (p *partition) configure(c *hashicorp.Config, transport hashicorp.Transport, side int) {
	c.Transport = partitioned{transport, p, side}
	c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = 50*time.Millisecond, 25*time.Millisecond, 10*time.Millisecond
	c.GossipToTheDeadTime, c.AwarenessMaxMultiplier, c.SuspicionMaxTimeoutMult = 0, 1, 2
	c.PushPullInterval = 30 * c.ProbeInterval // as by default; it repairs gossip that has missed a member
}

func eachFinds(t *testing.T, n int, members ...*memberlist.Finder) {
	t.Helper()
	for _, f := range members {
		require.Eventually(t, func() bool {
			found, err := f.Find(t.Context())
			return err == nil && len(found) == n
		}, patience, 5*time.Millisecond)
	}
}

func TestPartitionsMergeAgain(t *testing.T) {
	for _, seedLeaves := range []bool{false, true} {
		t.Run(fmt.Sprint("seed leaves: ", seedLeaves), func(t *testing.T) {
			t.Parallel()
			p := new(partition)
			members := []*memberlist.Finder{p.join(t, 0)}
			seed := members[0].Bound()
			for n := 1; n < 4; n++ {
				members = append(members, p.join(t, n, seed))
			}
			if seedLeaves {
				members = append(members, p.join(t, 4, seed))
				eachFinds(t, 5, members...)
				_ = members[0].Leave(time.Second) // if its broadcast is lost, the others detect a failure instead
				members = members[1:]
			}
			eachFinds(t, 4, members...)
			p.on.Store(true)
			eachFinds(t, 2, members...)
			p.on.Store(false)
			eachFinds(t, 4, members...)
			for _, f := range members {
				_ = f.Leave(100 * time.Millisecond) // the last ones have nobody to tell
			}
		})
	}
}

func TestAHostNameBindsOnlyItsAddress(t *testing.T) {
	f, err := memberlist.Join(memberlist.Config{Node: "x:1", Bind: "localhost:0"})
	require.NoError(t, err)
	bound := netip.MustParseAddrPort(f.Bound())
	require.True(t, bound.Addr().IsLoopback(), bound)
	beside, err := net.ListenPacket("udp", fmt.Sprint("127.0.0.9:", bound.Port()))
	require.NoError(t, err, "the list listens on all addresses")
	require.NoError(t, errors.Join(beside.Close(), f.Leave(patience)))
}

func TestMembersMeetWhileTheSecretRotates(t *testing.T) {
	old, next := []byte("old"), []byte("new")
	a, err := memberlist.Join(memberlist.Config{Node: "a:1", Bind: "127.0.0.1:0", Secret: old, AcceptSecret: next})
	require.NoError(t, err)
	b, err := memberlist.Join(memberlist.Config{Node: "b:1", Bind: "127.0.0.1:0", Secret: next, AcceptSecret: old, Seeds: []string{a.Bound()}})
	require.NoError(t, err)
	eachFinds(t, 2, a, b)
	require.NoError(t, b.Leave(patience))
	eachFinds(t, 1, a)
	require.NoError(t, a.Leave(patience))
}
