package locate

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// fakeNetwork is a transport, and the local side of a node that uses it. It opens no socket.
type fakeNetwork struct {
	rail.Kind
	local []string
	// nodes maps an address to the node that listens there. Any other address refuses connections.
	nodes map[string]string
	// dead holds the local and remote addresses whose packets are dropped.
	dead map[string]bool
}

type fakeConn struct {
	rail.Conn
	node string
}

func (fakeConn) SetDeadline(time.Time) error { return nil }
func (fakeConn) Kill()                       {}
func (fakeConn) Close()                      {}

func (n *fakeNetwork) Dial(ctx context.Context, from, to string) (rail.Conn, error) {
	switch {
	case n.dead[from] || n.dead[to]:
		<-ctx.Done()
		return nil, ctx.Err()
	case n.nodes[to] == "":
		return nil, syscall.ECONNREFUSED
	}
	return fakeConn{node: n.nodes[to]}, nil
}

func (n *fakeNetwork) Addresses() (list []paths.Address) {
	for _, a := range n.local {
		list = append(list, paths.Address{Kind: rail.KindTCP, Address: a, Bound: a})
	}
	return list
}

func (*fakeNetwork) OverIP(string) bool                                { return true }
func (*fakeNetwork) Routes(*paths.Topology) map[paths.Pair]paths.Route { return nil }

func (n *fakeNetwork) locator() *Locator {
	return &Locator{Local: n, Kinds: map[string]rail.Kind{rail.KindTCP: n}, Book: NewBook(8, 8), LookUp: net.DefaultResolver.LookupNetIP,
		Greet: func(conn rail.Conn, _ string) (*wire.Challenge, error) {
			return &wire.Challenge{Node: conn.(fakeConn).node, Incarnation: make([]byte, len(wire.NodeID{}))}, nil
		}}
}

const (
	localA, localB = "10.0.0.1:1", "10.0.1.1:1"
	peerA, peerB   = "10.0.0.2:1", "10.0.1.2:1"
)

func TestFindFallsBackToAnotherAddressAfterTheHeadStart(t *testing.T) {
	for name, enter := range map[string]func(*Book){
		"given":   func(b *Book) { b.Give(peerA, []string{peerA, peerB}) },
		"learned": func(b *Book) { b.Learn(peerA, []paths.Address{{Address: peerA}, {Address: peerB}}, false) },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := (&fakeNetwork{local: []string{localA}, nodes: map[string]string{peerB: peerA}, dead: map[string]bool{peerA: true}}).locator()
			enter(l.Book)
			began := time.Now()
			c, err := l.Find(t.Context(), peerA)
			require.NoError(t, err, name)
			require.Equal(t, peerA, c.Node, name)
			require.Equal(t, peerB, c.Address, name)
			require.Equal(t, addressStagger.first, time.Since(began), name)
		})
	}
}

func TestFindFallsBackToAnotherLocalAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for dead, alive := range map[string]string{localA: localB, localB: localA} {
			n := &fakeNetwork{local: []string{localA, localB}, nodes: map[string]string{peerA: peerA}, dead: map[string]bool{dead: true}}
			c, err := n.locator().Find(t.Context(), peerA)
			require.NoError(t, err)
			require.Equal(t, alive, c.Dial.From)
		}
	})
}

func TestAddressThatPassedToAnotherNodeIsNotAccepted(t *testing.T) {
	l := (&fakeNetwork{local: []string{localA}, nodes: map[string]string{peerB: "10.9.9.9:1"}}).locator()
	l.Book.Give(peerA, []string{peerA, peerB})
	_, err := l.Find(t.Context(), peerA)
	require.ErrorContains(t, err, "belongs to node 10.9.9.9:1")
	_, err = l.FindNode(t.Context(), peerA, peerB)
	require.ErrorContains(t, err, "belongs to node 10.9.9.9:1")

	c, err := l.Find(t.Context(), peerB)
	require.NoError(t, err, "at the address that was asked for, any node will do")
	require.Equal(t, "10.9.9.9:1", c.Node)
}

func TestErrAllRefusedNeedsARefusalFromEveryAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNetwork{local: []string{localA}}
		l := n.locator()
		l.Book.Give(peerA, []string{peerA, peerB})
		_, err := l.Find(t.Context(), peerA)
		require.ErrorIs(t, err, ErrAllRefused)

		n.dead = map[string]bool{peerB: true}
		_, err = l.Find(t.Context(), peerA)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.NotErrorIs(t, err, ErrAllRefused)
	})
}

func TestSharedMemoryIsNoWayToANetworkAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ownRing, peersRing = "shm:abc", "shm:def"
		n := &fakeNetwork{local: []string{localA, ownRing}, dead: map[string]bool{localA: true}}
		l := n.locator()
		l.Book.Learn(peerA, []paths.Address{{Address: peerA}, {Address: peersRing}}, false)
		require.Equal(t, []string{peerA}, l.Book.Learned(peerA))
		_, err := l.Find(t.Context(), peerA)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, ErrAllRefused, "a partition is no sign that the peer has exited")
	})
}

func TestRaceSurvivesAPanicAndStartsNothingAfterASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		won, failures := race(t.Context(), 3, addressStagger, func(_ context.Context, i int) (int, error) {
			if i == 0 {
				panic("a bug in a transport")
			}
			return i, nil
		})
		require.Equal(t, []int{1}, won)
		require.Len(t, failures, 2)
		require.ErrorAs(t, failures[0], new(*rail.PanicError))
	})
}

func TestBookLearnsOnlyDialableAddressesAndPutsMissingOnesLast(t *testing.T) {
	b := NewBook(1, 1)
	b.Learn(peerA, []paths.Address{
		{Address: "10.0.2.2:1", Away: true}, {Address: "127.0.0.1:1"}, {Address: "[fd00::1]:0", DialOnly: true}, {Address: peerB},
	}, false)
	require.Equal(t, []string{peerA, peerB, "10.0.2.2:1"}, b.Learned(peerB))
	require.Equal(t, peerA, b.NodeAt(peerB))
	require.Empty(t, b.NodeAt("127.0.0.1:1"))
	require.Nil(t, b.Given(peerB))
	require.Empty(t, b.NodeAt("10.0.2.2:1"), "it may have moved to another node")
	b.Retire(peerA)
	require.Empty(t, b.NodeAt("10.0.2.2:1"))
	require.Equal(t, []string{peerB}, b.Learn(peerA, []paths.Address{{Address: peerB, Away: true}}, false))
}

func TestCheckAddressesRejectsMalformedLists(t *testing.T) {
	require.NoError(t, CheckAddresses([]string{peerA, "db:7400", "[::1]:1"}, false))
	require.NoError(t, CheckAddresses([]string{"slot-3"}, true))
	for _, list := range [][]string{nil, {""}, {"db"}, {"db:0"}, {":1"}, {"a,b:1"}, {"db:70000"}, make([]string, paths.MaxAddresses+1)} {
		require.Error(t, CheckAddresses(list, false), "%q", list)
	}
}

func TestBackoffDoublesAndKeepsTheInformativeFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		var b Backoff
		var starts []int64
		began, next := time.Now(), errors.New("bad certificate")
		require.False(t, b.Retry(ctx, nil, func() (bool, error) {
			starts = append(starts, time.Since(began).Milliseconds())
			err := next
			next = context.DeadlineExceeded
			return false, err
		}))
		require.Equal(t, []int64{0, 20, 60, 140}, starts)
		require.EqualError(t, b.Cause(), "bad certificate")
	})
}

func TestBackoffSkipsThePauseWhenHurried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hurry := make(chan struct{}, 1)
		hurry <- struct{}{}
		began, attempts := time.Now(), 0
		require.True(t, new(Backoff).Retry(t.Context(), hurry, func() (bool, error) {
			attempts++
			return attempts == 2, io.EOF
		}))
		require.Zero(t, time.Since(began))
	})
}
