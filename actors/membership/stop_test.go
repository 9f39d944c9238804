package membership_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/discovery"
	"railyard/internal/support/testenv"
)

// The members' own traffic is not the application's, so a stop neither waits for it nor reports its loss.
func TestStopIgnoresATroubledPeer(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const stopped, troubled = 2, 1
	troubles := map[string]func(*site){
		"silent":  func(s *site) { s.Partition(troubled) },
		"killed":  func(s *site) { s.Kill(troubled) },
		"leaving": func(s *site) { go func() { assert.NoError(s.t, s.stop(troubled)) }() },
	}
	for name, trouble := range troubles {
		for client := range 3 { // node 0 is always a member
			for _, delay := range []time.Duration{50 * time.Millisecond, 600 * time.Millisecond} {
				t.Run(fmt.Sprint(name, "/client", client, "/", delay), func(t *testing.T) {
					onSite(t, func(i int, s *settings) { s.client = i > 0 && i == client }, func(s *site) {
						time.Sleep(5*time.Second + delay)
						trouble(s)
						time.Sleep(delay)
						began := time.Now()
						require.NoError(s.t, s.stop(stopped))
						require.Less(s.t, time.Since(began), 4*time.Second)
						time.Sleep(5 * time.Second) // a leaving peer finishes its own stop
					})
				})
			}
		}
	}
}

// stop ends a node as the guide says, and returns the result of its Shutdown.
func (s *site) stop(node int) error {
	if !s.clients[node] {
		s.clusters[node].Shutdown(true)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return s.Node(node).Shutdown(ctx)
}

// A member says goodbye to those that it knows, but a newcomer may have heard of it from a third.
func TestANewcomerLearnsThatAMemberHasLeft(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const leaver, newcomer = 1, 2
	for delay := time.Duration(0); delay < 200*time.Millisecond; delay += 40 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			onSite(t, func(_ int, s *settings) { s.Seeds = discovery.Static("node0-rail0:7400") }, func(s *site) {
				require.NoError(s.t, s.stop(newcomer))
				require.NoError(s.t, s.Stop(newcomer))
				time.Sleep(10 * time.Second) // the others forget its first process
				time.AfterFunc(delay, func() { assert.NoError(s.t, s.stop(leaver)) })
				s.Restart(newcomer)
				time.Sleep(15 * time.Second) // longer than the removal of a crashed member takes
				require.Zero(s.t, s.Node(newcomer).Snapshot().Cluster.Failed)
				require.Equal(s.t, 2, s.homes(newcomer, "cart"))
			})
		})
	}
}

// protoactor's unused endpoint manager panics at an event that races its stop, and the subscribers after it would lose that event.
func TestSessionsEndWhileAMemberLeaves(t *testing.T) {
	for delay := time.Duration(0); delay < 4*time.Second; delay += 500 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			var first, last atomic.Int64
			onEnd := func(n *actorstest.Node, f func()) {
				n.System.EventStream.Subscribe(func(event any) {
					if _, ok := event.(*remote.EndpointTerminatedEvent); ok && n.Index == 0 {
						f()
					}
				})
			}
			slow := actorstest.Setup(func(n *actorstest.Node) {
				onEnd(n, func() {
					first.Add(1)
					time.Sleep(time.Second)
				})
			})
			onSite(t, func(i int, s *settings) { s.absent = i > 0 }, func(s *site) {
				onEnd(s.Node(0), func() { last.Add(1) })
				_, err := s.Node(2).Connect(s.t.Context(), s.Node(0).Address())
				require.NoError(s.t, err)
				time.AfterFunc(delay, func() { assert.NoError(s.t, s.Stop(2)) })
				s.clusters[0].Shutdown(true)
				time.Sleep(10 * time.Second)
				require.Positive(s.t, first.Load())
				require.Equal(s.t, first.Load(), last.Load())
			}, slow)
		})
	}
}
