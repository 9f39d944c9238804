package membership

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// memberlist takes b for alive throughout, as it does for long after many clients have gone.
func TestAMemberIsRemovedOnlyIfTheOthersMissItToo(t *testing.T) {
	for _, reachesThird := range []bool{false, true} {
		a, b, now := pair()
		c := testRoster("c:1", "C")
		a.meet(now, c)
		c.meet(now, a)
		c.meet(now, b)
		for second := range 20 {
			at := now.Add(time.Duration(second) * time.Second)
			if reachesThird {
				b.ping(at, c, 0)
			}
			answer, _ := c.receive(at, a.duePings(at)[c.address])
			a.receive(at, answer)
			a.settle(at)
			require.Equal(t, reachesThird || second < 7, a.peers[b.address].listed != nil, "after %d s", second)
		}
	}
}

func TestANewcomerIsNotToldOfASilentMember(t *testing.T) {
	a, b, now := pair()
	b.ping(now, a, 0)
	require.Len(t, a.records(now.Add(time.Second)), 2)
	require.Len(t, a.records(now.Add(2*time.Second)), 1)
}

func TestALostQuorumNamesAShortageOfCPUTime(t *testing.T) {
	for overloaded, want := range map[bool]int{false: 0, true: 1} {
		a, b, now := pair()
		core, logs := observer.New(zap.WarnLevel)
		a.report.hooks.Log = zap.New(core)
		a.report.hooks.Overloaded = func() bool { return overloaded }
		a.ping(now, b, 0)
		a.settle(now.Add(4 * time.Second))
		lost := logs.FilterMessageSnippet("quorum lost").All()
		require.Len(t, lost, 1)
		require.Equal(t, want, strings.Count(lost[0].Context[0].String, "short of CPU time"))
	}
}

// memberlist's gossip rarely reaches a client while it takes many that have ended for alive.
func TestAnAnswerShowsThatTheAskerLacksAMember(t *testing.T) {
	a, b, now := pair()
	lacks := func() bool {
		answer, _ := b.receive(now, a.greeting(now, b.address))
		_, unknown := a.receive(now, answer)
		return unknown
	}
	require.False(t, lacks())
	c := testRoster("c:1", "C")
	b.meet(now, c)
	c.ping(now, b, 0)
	require.True(t, lacks())
	a.meet(now, c)
	require.False(t, lacks())
}
