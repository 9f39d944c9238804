package top

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"railyard/snapshot"
)

func TestClusterLineShowsRemovalsAndTheQuorum(t *testing.T) {
	d := &drawing{Width: 200}
	d.cluster(new(snapshot.Cluster))
	require.Empty(t, d.lines)
	c := snapshot.Cluster{Name: "shop", Members: 4, Quorum: 3, Answering: 2, Failed: 5, Left: 6, QuorumLosses: 7}
	d.cluster(&c)
	c.HasQuorum = true
	c.Name = "shop\x1b[2J"
	d.cluster(&c)
	require.Equal(t, "cluster shop  members 4  NO QUORUM (2 answer, 3 needed)  failed 5  left 6  quorum losses 7", d.lines[0])
	require.NotContains(t, d.lines[1], "NO QUORUM")
	require.NotContains(t, d.lines[1], "\x1b")
}

// withCluster gives a node 50 members and 20 kinds. The last ones are in trouble, and have names that a terminal would obey.
func withCluster(n *snapshot.Node) {
	for i := range 50 {
		address := fmt.Sprintf("10.0.0.%d:7400", i)
		n.Members = append(n.Members, snapshot.Member{Address: address, State: snapshot.MemberUp, Since: n.At.Add(-3 * time.Hour)})
	}
	n.Members[48].State = snapshot.MemberLeaving
	n.Members[49] = snapshot.Member{Address: "<b>\x1b[2J\xff\n", State: snapshot.MemberSilent, Since: n.At.Add(-4 * time.Second)}
	for i := range 19 {
		n.Grains = append(n.Grains, snapshot.GrainKind{Kind: fmt.Sprint("kind-", i), Running: i, Activations: 100})
	}
	n.Grains = append(n.Grains, snapshot.GrainKind{Kind: "cart\x1b]0;\x9b", Running: 1, Activations: 2, FailedStarts: 3})
}

func TestMembersInTroubleComeFirstAndLeaveRoomForRails(t *testing.T) {
	_, n := twoLooks()
	withCluster(n)
	for _, s := range []Screen{{Width: 80, Height: 24}, {Width: 160, Height: 50}, {Width: 120}} {
		screen := strings.Join(Lines(new(Memory).Frame(n), s), "\n")
		for _, line := range []string{
			`MEMBERS \(50\) .*\(1 silent\)  \(1 leaving\)\n<b>\\x1b\[2J\S+ +silent +4.0 s .*\d\d:\d\d:\d\d\n10.0.0.48:7400 +leaving +3 h`,
			`KINDS OF GRAINS \(20\) .*\ncart\\x1b\]0;\\x9b +1 +2 +3\nkind-18 +18 +100 +0`, `south +1 down`,
		} {
			require.Regexp(t, line, screen)
		}
		require.NotContains(t, screen, "\x1b")
		require.True(t, utf8.ValidString(screen))
		require.Equal(t, s.Height == 0, strings.Contains(screen, "10.0.0.47:7400"), "only a file has room for all")
	}
}

func TestCallsThatFailComeFirst(t *testing.T) {
	before, after := twoLooks()
	after.At = before.At.Add(time.Second)
	before.Outcomes = []snapshot.Outcomes{{Answered: 100}}
	after.Outcomes = []snapshot.Outcomes{{Answered: 150, Canceled: 9}, {Kind: "cart", Errors: 7}, {Kind: "wallet\x1b", NotRun: 2, Unknown: 3}}
	var memory Memory
	memory.Frame(before)
	memory.Frame(after)
	screen := strings.Join(Lines(memory.Frame(after), Screen{Width: 80}), "\n") // a repeated snapshot keeps the rates
	require.Regexp(t, `ANSWERED +ERRORS +NOT RUN +UNKNOWN +CANCELED\nwallet\\x1b +0 +0 +2 +3 +0\ncart +0 +7 +0 +0 +0\n\(actors\) +50 +0 +0 +0 +9`, screen)
}

func TestTheLivingAndTheDeadAreListed(t *testing.T) {
	_, n := twoLooks()
	n.Members = []snapshot.Member{{Address: "a:1", State: snapshot.MemberNoQuorum}, {Address: "b:1", State: snapshot.MemberSilent}}
	n.FailedMembers = []snapshot.Member{{Address: "c:1", State: snapshot.MemberFailed}}
	require.Regexp(t, `c:1 +failed .*\nb:1 +silent .*\na:1 +no_quorum`, strings.Join(Lines(new(Memory).Frame(n), Screen{Width: 120}), "\n"))
}
