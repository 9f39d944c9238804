package membership_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/support/testenv"
)

// ignoreFences makes a member answer claims as v0.12.0 does.
func (s *service) ignoreFences(member int) {
	system := s.Node(member).System
	require.NoError(s.t, system.Root.StopFuture(system.NewLocalPID(nodeapi.ClaimsID)).Wait())
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if claim, ok := c.Message().(*clusterpb.Claim); ok {
			claim.Fence = nil
		}
		if c.Sender() != nil {
			c.Forward(system.NewLocalPID(nodeapi.PlacementID))
		}
	}), nodeapi.ClaimsID)
	require.NoError(s.t, err)
}

func TestAStuckGrainRunsOnceBesideMembersThatKnowNoFences(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, earlier := range [][]int{{0}, {1}, {0, 1}} {
		for _, limit := range []time.Duration{10 * time.Second, 25 * time.Second, time.Minute} {
			t.Run(fmt.Sprint(earlier, limit), func(t *testing.T) {
				withService(t, func(s *service) {
					s.stuckFor = min(limit, 19*time.Second) + 3*time.Second
					identity := s.grainsOf(leaver, 1)[0]
					for _, member := range earlier {
						s.ignoreFences(member)
					}
					require.NoError(s.t, s.ask(0, identity, "stuck"))
					var leave sync.WaitGroup
					leave.Go(func() {
						took, _ := s.shutdown(leaver, limit) // the error depends on whether the grain has stopped by then
						assert.LessOrEqual(s.t, took, min(limit, 25*time.Second))
					})
					time.Sleep(s.stuckFor - 2*time.Second)
					require.NoError(s.t, s.ask(client, identity, "read"))
					leave.Wait()
				})
			})
		}
	}
}

func TestAStuckGrainStaysAwayForSevenSecondsAfterItsNode(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, limit := range []time.Duration{5 * time.Second, 15 * time.Second, 25 * time.Second, time.Minute} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			withService(t, func(s *service) {
				s.stuckFor = min(limit, 24*time.Second) + 6500*time.Millisecond
				identity := s.grainsOf(leaver, 1)[0]
				s.Node(client).System.Root.Send(s.clusters[client].Get(identity, "cart"), []byte("hang"))
				time.Sleep(10 * time.Millisecond)
				_, err := s.shutdown(leaver, limit)
				require.ErrorContains(s.t, err, "grains that have not stopped: 1")
				began := time.Now()
				require.NoError(s.t, s.ask(client, identity, "read"))
				require.Less(s.t, time.Since(began), 9*time.Second)
			})
		})
	}
}
