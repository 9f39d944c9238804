package actorstest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/internal/support/bubble"
)

// locators is a kind whose grains answer with their member's address.
func locators() []*cluster.Kind {
	return []*cluster.Kind{cluster.NewKind("locator", actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			c.Respond([]byte(c.Self().GetAddress()))
		}
	}))}
}

// homes calls many grains from a node, and returns on how many members they are.
func homes(t *testing.T, from *actorstest.Node) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	found := make(map[string]bool)
	for i := range 60 {
		home, err := grain.Ask[[]byte](ctx, from.Node, from.Cluster(), fmt.Sprint(i*7919, "-cart"), "locator", []byte("where"))
		require.NoError(t, err)
		found[string(home)] = true
	}
	return len(found)
}

func TestNewGrainsReturnsWhenEveryNodeSeesAllMembers(t *testing.T) {
	for _, size := range []struct{ members, clients, rails int }{{1, 0, 2}, {2, 1, 1}, {3, 2, 2}, {5, 0, 2}} {
		t.Run(fmt.Sprintf("%+v", size), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.NewGrains(t, actorstest.Grains{Members: size.members, Clients: size.clients, Kinds: locators()},
					actorstest.Rails(size.rails), actorstest.Links(5*time.Millisecond, 0))
				last := size.members + size.clients - 1
				for i := range last + 1 {
					require.Len(t, c.Node(i).Snapshot().Members, size.members)
					require.Equal(t, i >= size.members, len(c.Node(i).Cluster().Config.Kinds) == 0, "whether node %d is a client", i)
				}
				require.Equal(t, size.members, homes(t, c.Node(last)))
			})
		})
	}
}

func TestRestartedNodesJoinAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var steps []string
		c := actorstest.NewGrains(t, actorstest.Grains{Members: 3, Join: func(n *actorstest.Node, cfg membership.Config) error {
			steps = append(steps, "Join")
			require.Equal(t, 2, cfg.Quorum)
			require.Nil(t, n.Cluster())
			_, err := membership.Join(n.Node, "shop", cfg, cluster.WithKinds(locators()...))
			return err
		}}, actorstest.Setup(func(*actorstest.Node) { steps = append(steps, "Setup") }), actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.Setup = func(*actors.Node) error {
				steps = append(steps, "Config.Setup")
				return nil
			}
		}))
		for i := range 3 {
			steps = nil
			before := c.Node(i).Cluster()
			require.NotSame(t, before, c.Restart(i).Cluster())
			require.Equal(t, []string{"Config.Setup", "Join", "Setup"}, steps)
			time.Sleep(15 * time.Second)
			require.Equal(t, 3, homes(t, c.Node(i)))
		}
	})
}

// doomed is a test that is meant to fail.
type doomed struct {
	testing.TB
	reason string
}

func (d *doomed) Fatalf(format string, args ...any) {
	d.reason = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestNewGrainsSaysWhatIsWrong(t *testing.T) {
	joinWith := func(quorum int, kinds []*cluster.Kind) func(*actorstest.Node, membership.Config) error {
		return func(n *actorstest.Node, cfg membership.Config) error {
			cfg.Quorum = quorum
			_, err := membership.Join(n.Node, "shop", cfg, cluster.WithKinds(kinds...))
			return err
		}
	}
	returning := func(err error) func(*actorstest.Node, membership.Config) error {
		return func(*actorstest.Node, membership.Config) error { return err }
	}
	for want, g := range map[string]actorstest.Grains{
		"0 members":                   {Kinds: locators()},
		"-1 clients":                  {Members: 2, Clients: -1, Kinds: locators()},
		"set either":                  {Members: 1},
		"Grains.Kinds or Grains.Join": {Members: 1, Kinds: locators(), Join: returning(nil)},
		"no database":                 {Members: 1, Join: returning(errors.New("no database"))},
		"has started no cluster":      {Members: 1, Join: returning(nil)},
		"a member no kinds":           {Members: 1, Join: joinWith(1, nil)},
		"a client kinds":              {Members: 1, Clients: 1, Join: joinWith(1, locators())},
		"no quorum: Quorum is 2":      {Members: 1, Join: joinWith(2, locators())},
	} {
		t.Run(want, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				d, ended := &doomed{TB: t}, make(chan struct{})
				go func() {
					defer close(ended)
					actorstest.NewGrains(d, g)
				}()
				<-ended
				require.Contains(t, d.reason, want)
			})
		})
	}
}

func TestNodeInSetupIsReturnedOnlyToItsOwnCode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c *actorstest.Cluster
		look, seen := make(chan struct{}), make(chan *actorstest.Node)
		c = actorstest.New(t, 2, actorstest.Setup(func(n *actorstest.Node) {
			if c == nil {
				return
			}
			require.Same(t, n, c.Node(0))
			require.Equal(t, 1, c.Node(1).Index)
			go func() { seen <- c.Node(0) }()
			require.Same(t, n, <-seen, "a goroutine of Setup")
			n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
				if _, ok := ctx.Message().(*actor.Started); ok {
					seen <- c.Node(0)
				}
			}))
			require.Same(t, n, <-seen, "an actor of Setup")
			look <- struct{}{}
			require.NotSame(t, n, <-seen, "a goroutine of the test")
		}))
		for range 2 {
			before := c.Node(0)
			var during *actorstest.Node
			go func() {
				<-look
				during = c.Node(0)
				seen <- during
			}()
			after := c.Restart(0)
			require.Same(t, before, during)
			require.Same(t, after, c.Node(0))
		}
	})
}
