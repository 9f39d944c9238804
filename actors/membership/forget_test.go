package membership_test

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
)

// states returns of how many processes a member has a value.
func (s *site) states(member int, key string) int {
	state, err := s.clusters[member].Gossip.GetState(key)
	require.NoError(s.t, err)
	return len(state)
}

// deploy restarts members 1 and 2 in turn. Each process sets a value of its own.
func (s *site) deploy(restarts int) {
	for i := range restarts {
		member := 1 + i%2
		s.clusters[member].Shutdown(true)
		require.NoError(s.t, s.Stop(member))
		s.Restart(member)
		s.clusters[member].Gossip.SetState("motto", wrapperspb.String(strings.Repeat("x", 1000)))
		time.Sleep(time.Second)
		s.logs[0].TakeAll()
		s.output.reset()
	}
}

func (o *output) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text.Reset()
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their contents for one more cycle
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestGossipForgetsEndedProcesses(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onSite(t, nil, func(s *site) {
		s.deploy(40)
		require.LessOrEqual(s.t, s.states(2, cluster.HeartbeatKey), 4, "a newcomer gets at most the process that has just ended")
		time.Sleep(70 * time.Second)
		for member, c := range s.clusters {
			require.Equal(s.t, 3, s.states(member, cluster.HeartbeatKey))
			require.Equal(s.t, 2, s.states(member, "motto"))
			for _, id := range c.GetBlockedMembers().ToSlice() {
				require.Contains(s.t, id, ".", "no actor system's ID stays blocked")
			}
		}
	})
}

func TestRestartsLeaveTheHeapFlat(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release)
	if raced.On {
		t.Skip("the race detector enlarges small objects, and these restarts would take 15 minutes")
	}
	onSite(t, nil, func(s *site) {
		// A sample may still hold one ended session's connections, whose buffers take 1 MiB in the test network. So the least one counts.
		measure := func(restarts int) (heap int64, newcomer int) {
			const samples, between = 4, 2
			s.deploy(restarts - samples*between)
			heap = math.MaxInt64
			for range samples {
				s.deploy(between)
				newcomer = max(newcomer, s.states(2, cluster.HeartbeatKey))
				time.Sleep(2 * time.Minute)
				heap = min(heap, liveHeap())
			}
			return heap, newcomer
		}
		at20, early := measure(20)
		at500, _ := measure(480)
		at2000, late := measure(1500)
		t.Logf("after 20, 500 and 2,000 restarts the heap has %d, %d and %d kB; a newcomer gets %d states, then %d",
			at20>>10, at500>>10, at2000>>10, early, late)
		require.LessOrEqual(s.t, late, early)
		require.Less(s.t, at2000-at500, int64(1500*400), "package actorstest keeps about 250 bytes for each start")
	})
}

func TestValuesOfAMemberReturnWithIt(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onSite(t, nil, func(s *site) {
		for _, c := range s.clusters {
			c.Gossip.SetState("color", wrapperspb.String("red"))
		}
		time.Sleep(5 * time.Second)
		s.Partition(2)
		time.Sleep(2 * time.Minute)
		require.Equal(s.t, 2, s.states(0, "color"))
		s.Heal()
		time.Sleep(10 * time.Second)
		for member := range s.clusters {
			require.Equal(s.t, 3, s.states(member, "color"))
		}
	})
}

// A member with another provider sends the state of each process that it has ever known.
func TestStatesOfLongAgoAreNotPassedOn(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onSite(t, nil, func(s *site) {
		heartbeat, err := anypb.New(new(cluster.MemberHeartbeat))
		require.NoError(s.t, err)
		old := &cluster.GossipState{Members: make(map[string]*cluster.GossipMemberState)}
		for i := range 500 {
			old.Members[fmt.Sprint("ended", i)] = &cluster.GossipMemberState{
				Values: map[string]*cluster.GossipKeyValue{cluster.HeartbeatKey: {SequenceNumber: 9, Value: heartbeat}}}
		}
		system := s.Node(0).System
		request := &cluster.GossipRequest{State: old}
		require.NoError(s.t, system.Root.RequestFuture(system.NewLocalPID(cluster.DefaultGossipActorName), request, time.Second).Wait())
		time.Sleep(10 * time.Second)
		require.Equal(s.t, 503, s.states(0, cluster.HeartbeatKey))
		require.Equal(s.t, 3, s.states(1, cluster.HeartbeatKey))
		time.Sleep(time.Minute)
		require.Equal(s.t, 3, s.states(0, cluster.HeartbeatKey))
	})
}
