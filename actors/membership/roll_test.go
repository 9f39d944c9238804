package membership_test

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/internal/nodeapi"
	"railyard/actors/membership"
	"railyard/admin/problems"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

func notReady(n *actorstest.Node) string { return nodeapi.Of(n.System).NotReady() }

// rollOf returns a node's table of members, such as "node0 up, node2 failed".
func rollOf(n *actorstest.Node) string {
	var rows []string
	s := n.Snapshot()
	for _, m := range append(s.Members, s.FailedMembers...) {
		rows = append(rows, strings.TrimSuffix(m.Address, "-rail0:7400")+" "+string(m.State))
	}
	return strings.Join(rows, ", ")
}

func bannerOf(n *actorstest.Node) (text string) {
	for _, p := range problems.Of(new(n.Snapshot())) {
		text += p.Text + "\n"
	}
	return text
}

// withNodes starts nodes without a cluster. join makes one a member.
func withNodes(t *testing.T, nodes int, test func(t *testing.T, c *actorstest.Cluster, join func(node, quorum int) error)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in onSite
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, nodes, actorstest.Links(time.Millisecond, 0),
			actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.Logger = zap.NewNop() }))
		test(t, c, func(node, quorum int) error {
			kind := cluster.NewKind("idle", actor.PropsFromFunc(func(actor.Context) {}))
			_, err := membership.Join(c.Node(node).Node, "shop", membership.Config{Seeds: joinConfig.Seeds, Quorum: quorum}, cluster.WithKinds(kind))
			return err
		})
	})
}

func TestAHalfConnectedNewcomerIsNotReadyAndTheOthersAre(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, other := range []int{0, 1} {
		withService(t, func(s *service) {
			require.NoError(s.t, s.Stop(leaver))
			s.Separate(other, leaver)
			s.Restart(leaver)
			for range 3000 {
				require.NotEmpty(s.t, notReady(s.Node(leaver)))
				for _, node := range []int{0, 1, client} {
					require.Empty(s.t, notReady(s.Node(node)))
				}
				time.Sleep(20 * time.Millisecond)
			}
			require.Equal(s.t, "no quorum", notReady(s.Node(leaver)))
			require.Contains(s.t, bannerOf(s.Node(leaver)), "No answer from member "+s.Node(other).Address())
			s.Heal()
			time.Sleep(10 * time.Second)
			require.Empty(s.t, notReady(s.Node(leaver)))
		})
	}
}

func TestSilenceMakesNoMemberUnreadyThatWasNeverProbed(t *testing.T) {
	withService(t, func(s *service) {
		time.Sleep(time.Second)
		s.Partition(leaver)
		time.Sleep(4 * time.Second)
		require.Equal(s.t, "node0 up, node1 up, node2 silent", rollOf(s.Node(0)))
		require.Empty(s.t, notReady(s.Node(0))+notReady(s.Node(1)))
	})
}

func TestANodeIsNotReadyAfterAFailedJoin(t *testing.T) {
	withNodes(t, 1, func(t *testing.T, c *actorstest.Cluster, join func(int, int) error) {
		require.Error(t, join(0, 0))
		require.Equal(t, "join failed", notReady(c.Node(0)))
		taken, err := c.Node(0).System.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), nodeapi.MembersID)
		require.NoError(t, err)
		require.Error(t, join(0, 1))
		require.Equal(t, "join failed", notReady(c.Node(0)))
		require.NoError(t, c.Node(0).System.Root.StopFuture(taken).Wait())

		require.NoError(t, join(0, 1))
		time.Sleep(3 * time.Second)
		require.Empty(t, notReady(c.Node(0)), "it is alone, although a seed is missing")
		require.Error(t, join(0, 1))
		require.Empty(t, notReady(c.Node(0)), "its first cluster goes on")
	})
}

func TestTheLivingAndTheDeadAreNamed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withService(t, func(s *service) {
		time.Sleep(time.Second)
		s.Kill(2)
		time.Sleep(time.Minute)
		for _, node := range []int{0, client} {
			require.Equal(s.t, "node0 up, node1 up, node2 failed", rollOf(s.Node(node)))
			require.Contains(s.t, bannerOf(s.Node(node)), "member node2-rail0:7400. The quorum survives no further failure.")
		}
		s.Kill(1)
		time.Sleep(time.Minute)
		for _, node := range []int{0, client} {
			require.Equal(s.t, "node0 no_quorum, node1 silent, node2 failed", rollOf(s.Node(node)))
			require.NotContains(s.t, bannerOf(s.Node(node)), "survives")
		}
		s.Restart(1)
		s.Restart(2)
		time.Sleep(time.Minute)
		for _, node := range []int{0, client} {
			require.Equal(s.t, "node0 up, node1 up, node2 up", rollOf(s.Node(node)))
		}
	})
}

func TestAFailedMemberIsShownUntilItIsReplacedOrForTenMinutes(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withNodes(t, 7, func(t *testing.T, c *actorstest.Cluster, join func(int, int) error) {
		failed := func(after time.Duration) int {
			time.Sleep(after)
			return len(c.Node(0).Snapshot().FailedMembers)
		}
		for node := range 5 {
			require.NoError(t, join(node, 3))
		}
		c.Kill(4)
		require.Equal(t, 1, failed(20*time.Second))
		require.Contains(t, bannerOf(c.Node(0)), "The quorum survives 1 more failure.")

		require.NoError(t, c.Stop(3))
		c.Restart(3)
		require.NoError(t, join(3, 3))
		require.Equal(t, 1, failed(10*time.Second), "a member that restarts replaces no other")
		require.NoError(t, join(5, 3))
		require.Zero(t, failed(3*time.Second))

		c.Kill(5)
		require.NoError(t, join(6, 3))
		require.Zero(t, failed(20*time.Second), "the replacement has come before the removal")

		c.Kill(6)
		require.Equal(t, 1, failed(10*time.Minute))
		require.Zero(t, failed(20*time.Second))
		require.NoError(t, c.Stop(3))
		require.Zero(t, failed(20*time.Second), "a goodbye is no failure")
	})
}
