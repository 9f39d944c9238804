package memberlist_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/discovery/memberlist"
	"railyard/internal/support/bubble"
)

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
			bubble.Test(t, func(t *testing.T) {
				p := new(partition)
				join := func(n int, seeds ...string) *memberlist.Finder {
					return p.join(t, fmt.Sprint("node:", n), n%2, seeds...)
				}
				members := []*memberlist.Finder{join(0)}
				seed := members[0].Bound()
				for n := 1; n < 4; n++ {
					members = append(members, join(n, seed))
				}
				if seedLeaves {
					members = append(members, join(4, seed))
					eachFinds(t, 5, members...)
					_ = members[0].Leave(time.Second) // if its broadcast is lost, the others detect a failure instead
					members = members[1:]
				}
				eachFinds(t, 4, members...)
				p.on.Store(true)
				eachFinds(t, 2, members...)
				p.on.Store(false)
				eachFinds(t, 4, members...)
				leaveAll(members...)
			})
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
