package memberlist_test

import (
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hashicorp "github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"railyard/discovery/memberlist"
)

// partition is a network in memory that drops gossip between its two sides while it is on. It is for virtual time: in real time, a busy
// machine makes probes as short as these fail.
type partition struct {
	on    atomic.Bool
	count atomic.Int64
	ports sync.Map // a *port by gossip address
}

// port implements hashicorp.Transport.
type port struct {
	network *partition
	address *net.UDPAddr
	side    int
	packets chan *hashicorp.Packet
	streams chan net.Conn
	closed  chan struct{}
}

// join starts a member that forgets failed members at once, as it would in a long partition.
func (p *partition) join(t *testing.T, node string, side int, seeds ...string) *memberlist.Finder {
	own := &port{
		network: p, address: &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(p.count.Add(1))}, side: side,
		packets: make(chan *hashicorp.Packet, 256), streams: make(chan net.Conn), closed: make(chan struct{}),
	}
	p.ports.Store(own.address.String(), own)
	f, err := memberlist.Join(memberlist.Config{
		Node: node, Bind: "127.0.0.1:" + strconv.Itoa(own.address.Port), Seeds: seeds, Secret: []byte(t.Name()),
		Change: func(c *hashicorp.Config) {
			c.Transport = own
			c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = 50*time.Millisecond, 25*time.Millisecond, 10*time.Millisecond
			c.GossipToTheDeadTime, c.AwarenessMaxMultiplier, c.SuspicionMaxTimeoutMult = 0, 1, 2
			c.PushPullInterval = 30 * c.ProbeInterval // as by default; it repairs gossip that has missed a member
		},
	})
	require.NoError(t, err)
	return f
}

// leaveAll also waits for the members' last probes.
func leaveAll(members ...*memberlist.Finder) {
	for _, f := range members {
		_ = f.Leave(100 * time.Millisecond) // the last ones have nobody to tell
	}
	time.Sleep(patience)
}

// reach returns nil if the partition is in the way.
func (p *port) reach(address string) *port {
	found, _ := p.network.ports.Load(address)
	if to, ok := found.(*port); ok && (to.side == p.side || !p.network.on.Load()) {
		return to
	}
	return nil
}

func (p *port) WriteTo(b []byte, address string) (time.Time, error) {
	if to := p.reach(address); to != nil {
		select {
		case to.packets <- &hashicorp.Packet{Buf: append([]byte(nil), b...), From: p.address, Timestamp: time.Now()}:
		default:
		}
	}
	return time.Now(), nil
}

func (p *port) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	to := p.reach(address)
	if to == nil {
		return nil, errors.New("partitioned")
	}
	near, far := net.Pipe()
	select {
	case to.streams <- far:
		return near, nil
	case <-to.closed:
		return nil, net.ErrClosed
	}
}

func (p *port) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.address.IP, p.address.Port, nil
}

func (p *port) PacketCh() <-chan *hashicorp.Packet { return p.packets }

func (p *port) StreamCh() <-chan net.Conn { return p.streams }

func (p *port) Shutdown() error {
	close(p.closed)
	return nil
}
