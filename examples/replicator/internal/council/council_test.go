package council

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
)

// limit is how long anything may take.
const limit = 60 * time.Second

type voter struct {
	node    *actors.Node
	council *Council
	told    chan replica.Roster
	dir     string
}

// host starts a node with two in-memory rails.
func host(t *testing.T, network *railtest.Network, name string) *actors.Node {
	node, err := actors.Start(actor.NewActorSystem(), actors.Config{Transports: []rail.Kind{network.Kind()}, Secret: []byte("council"),
		Rails: []rail.Binding{{Kind: railtest.KindPipe, Address: name + "1:1"}, {Kind: railtest.KindPipe, Address: name + "2:1"}}})
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, done := context.WithTimeout(context.Background(), limit)
		defer done()
		assert.NoError(t, node.Shutdown(ctx))
	})
	return node
}

// three starts a council of three.
func three(t *testing.T) (seats []*voter, members []replica.Name) {
	network := railtest.NewNetwork()
	for _, name := range []string{"a", "b", "c"} {
		node := host(t, network, name)
		seats = append(seats, &voter{node: node, dir: filepath.Join(testenv.MemoryDir(t), "council")})
		members = append(members, replica.Name(node.Address()))
	}
	for _, s := range seats {
		sit(t, s, members)
		t.Cleanup(func() { assert.NoError(t, s.council.Close()) })
	}
	return seats, members
}

func sit(t *testing.T, s *voter, members []replica.Name) {
	t.Helper()
	s.told = make(chan replica.Roster, 100)
	c, err := Start(Config{Node: s.node, Members: members, Dir: s.dir, Changed: func(r replica.Roster) { s.told <- r }})
	require.NoError(t, err)
	s.council = c
}

func (s *voter) hears(t *testing.T, epoch uint64) replica.Roster {
	t.Helper()
	for {
		select {
		case r := <-s.told:
			if r.Epoch >= epoch {
				return r
			}
		case <-time.After(limit):
			require.FailNow(t, "the roster did not come", "epoch %d", epoch)
		}
	}
}

// leader waits until one of them leads.
func leader(t *testing.T, seats []*voter) (int, *voter) {
	t.Helper()
	var at int
	require.Eventually(t, func() bool {
		for i, s := range seats {
			if s.council.Leads() {
				at = i
				return true
			}
		}
		return false
	}, limit, 20*time.Millisecond)
	return at, seats[at]
}

// TestCouncil: three members over two rails each agree; one that leads goes, the others go on; it comes back and knows.
func TestCouncil(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		seats, members := three(t)
		at, lead := leader(t, seats)
		require.NoError(t, lead.council.Propose(replica.Command{Primary: members[at]}))
		require.ErrorIs(t, lead.council.Propose(replica.Command{Primary: members[at]}), replica.ErrOvertaken)
		for _, s := range seats {
			assert.Equal(t, members[at], s.hears(t, 1).Primary)
		}
		other := seats[(at+1)%3]
		require.ErrorIs(t, other.council.Propose(replica.Command{Epoch: 1, Primary: members[at]}), ErrNotLeader)

		require.NoError(t, lead.council.Close())
		rest := []*voter{seats[(at+1)%3], seats[(at+2)%3]}
		_, next := leader(t, rest)
		require.NoError(t, next.council.Propose(replica.Command{Epoch: 1, Primary: members[(at+1)%3]}))
		for _, s := range rest {
			s.hears(t, 2)
		}
		sit(t, lead, members)
		assert.Equal(t, members[(at+1)%3], lead.hears(t, 2).Primary)
		for _, s := range seats {
			require.NoError(t, s.council.Close())
		}
	})
}

func TestStartRefuses(t *testing.T) {
	_, err := Start(Config{Dir: t.TempDir()})
	require.ErrorIs(t, err, ErrStart)
}
