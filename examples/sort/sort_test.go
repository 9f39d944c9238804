package main

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/discovery"
	"railyard/group"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

const lateNode = 4

// The program itself runs in test/compat, as a module outside the checkout. With few lines, most buckets are empty.
func TestTheSortIsRightWhileWorkersComeAndGo(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, event := range map[string]func(*actorstest.Cluster, *group.Group){
		"late":      func(c *actorstest.Cluster, _ *group.Group) { c.Restart(lateNode) },
		"killed":    func(c *actorstest.Cluster, _ *group.Group) { c.Kill(2) },
		"restarted": func(c *actorstest.Cluster, _ *group.Group) { c.Restart(2) },
		"removed":   func(c *actorstest.Cluster, g *group.Group) { g.Remove(c.Address(2, 0)) },
	} {
		t.Run(name+" before the shuffle", func(t *testing.T) {
			for _, total := range []int{0, 2, 1000} {
				sortAndVerify(t, total, func(c *actorstest.Cluster, g *group.Group) func() {
					return sync.OnceFunc(func() {
						event(c, g)
						time.Sleep(5 * time.Second)
						require.Equal(t, name == "late", len(g.Members()) == lateNode, "the group has grown")
					})
				})
			}
		})
		for delay := time.Duration(0); delay < 400*time.Millisecond; delay += 150 * time.Millisecond {
			t.Run(fmt.Sprint(name, " after ", delay), func(t *testing.T) {
				sortAndVerify(t, 1000, func(c *actorstest.Cluster, g *group.Group) func() {
					timer := time.AfterFunc(delay, func() { event(c, g) })
					return func() {
						if timer.Stop() {
							event(c, g)
						}
					}
				})
			})
		}
	}
}

// sortAndVerify sorts on three of the four nodes that a finder lists. begin returns what to do before each shuffle.
func sortAndVerify(t *testing.T, total int, begin func(*actorstest.Cluster, *group.Group) func()) {
	bubble.Test(t, func(t *testing.T) {
		configure := func(_ int, cfg *actors.Config) { cfg.JSONTypes, cfg.Kinds = messageTypes, kinds }
		c := actorstest.New(t, lateNode+1, actorstest.Configure(configure), actorstest.Links(100*time.Millisecond, 0))
		c.Kill(lateNode)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		finder := discovery.Static(c.Address(1, 0), c.Address(2, 0), c.Address(3, 0), c.Address(lateNode, 0))
		g, err := group.Start(c.Node(0).Node, group.Config{Kind: "sorter", Finder: finder})
		require.NoError(t, err)
		require.NoError(t, g.Wait(ctx, 3))
		sorted, err := sortLines(ctx, c.Node(0).Node, g, total, begin(c, g))
		require.NoError(t, err)
		_, err = verify(sorted, total)
		require.NoError(t, err)
		_, err = verify(sorted, total+1)
		require.Error(t, err)
		for _, node := range []int{1, 3} {
			require.Zero(t, c.Node(node).Snapshot().Regions.Live, "offers at node %d", node)
		}
	})
}
