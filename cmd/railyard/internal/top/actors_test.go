package top

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/admin/problems"
	"railyard/snapshot"
)

func TestSmallScreenNamesTheSlowActorAndKeepsARail(t *testing.T) {
	_, n := twoLooks()
	const actor = "ledger\x1b[2J"
	peer := n.Endpoints[0].Peer
	for range 10 {
		n.Actors.Backlogs = append(n.Actors.Backlogs, snapshot.Backlog{Actor: actor, Messages: 420, Bytes: 110e6, Age: 4 * time.Second,
			ArrivalRate: 90, ProcessingRate: 10, Peers: 1, Senders: []snapshot.Sender{{Peer: peer, Messages: 420}}})
		n.Actors.Losses = append(n.Actors.Losses, snapshot.Loss{Actor: actor, Peer: peer, Cause: snapshot.LostNoCredit, Count: 200, Last: n.At})
	}
	n.Actors.Restarts = []snapshot.Restart{{Actor: "parser", Count: 3, Last: n.At, Reason: "bad\ninput"}}
	n.Endpoints[0].Calls.Slowest = snapshot.Call{Actor: "quotes", Cause: "target",
		Parts: snapshot.CallParts{Credit: time.Millisecond, Network: 2 * time.Millisecond, Target: 3 * time.Second}}
	n.Problems = problems.Of(n)
	withCluster(n)

	for _, s := range []Screen{{Width: 80, Height: 24}, {Width: 160, Height: 50}, {Width: 120}} {
		screen := strings.Join(Lines(new(Memory).Frame(n), s), "\n")
		for _, line := range []string{
			`! Lost 200 messages for actor ledger`, `ledger.* 420 +105 MiB +4.0 s +90 +10  south \(420\)`, `ledger.* 200 .* no_credit, to south`,
			`parser +3 .* bad.ninput`, `south +- +3.0 s +1.0 ms +2.0 ms +3.0 s  target  quotes`, `south +1 down`,
		} {
			require.Regexp(t, line, screen)
		}
		require.NotContains(t, screen, "\x1b")
	}
}

func TestOverloadedActorIsNamed(t *testing.T) {
	_, n := twoLooks()
	n.Actors.Overloads = []snapshot.Overload{{Actor: "prices\x1b[2J", Count: 1500, Last: n.At}}
	n.Problems = problems.Of(n)
	screen := strings.Join(Lines(new(Memory).Frame(n), Screen{Width: 80, Height: 24}), "\n")
	require.Regexp(t, `ACTOR +REFUSED .*\nprices.* 1.5k .* overloaded`, screen)
	require.NotContains(t, screen, "\x1b")
}

func TestNoQuantileExceedsTheSlowestCall(t *testing.T) {
	_, n := twoLooks()
	n.Calls.Slowest = snapshot.Call{Actor: "quotes", Cause: "target", Parts: snapshot.CallParts{Target: 2600 * time.Millisecond}}
	n.Calls.Recent.Buckets = append(make([]uint64, 22), 1) // up to 4.2 s
	n.Endpoints[0].Calls = n.Calls
	screen := strings.Join(Lines(new(Memory).Frame(n), Screen{Width: 160}), "\n")
	require.Regexp(t, `south +2.6 s +2.6 s`, screen)
	require.Contains(t, screen, "calls 2.6 s / 2.6 s")
}

func TestNarrowScreenTellsGrainsApart(t *testing.T) {
	_, n := twoLooks()
	n.Actors.Overloads = []snapshot.Overload{{Actor: "partition-activator/alice$8f3kq0v2m1x7c", Count: 7, Last: n.At}}
	require.Regexp(t, `…/alice\$.* 7 .* overloaded`, strings.Join(Lines(new(Memory).Frame(n), Screen{Width: 80, Height: 24}), "\n"))
}
