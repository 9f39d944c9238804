package outbound

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/presence"
	"railyard/wire"
)

// While a search goes on without a pause, package presence must give the deadlines that the lobby's own records do.
func TestPresenceAgreesWithAbsences(t *testing.T) {
	limits := presence.Limits{Outage: 30 * time.Second, Refusal: time.Second}
	outcomes := map[Miss]presence.Outcome{Unanswered: presence.Unanswered, Refused: presence.Refused, StillLeaving: presence.StillLeaving}
	periods := []time.Duration{300 * time.Millisecond, 11 * time.Second, 29 * time.Second}
	const steps, choices = 4, 9
	for sequence := range 3 * choices * choices * choices * choices {
		l := newTestLobby(t, 0)
		l.cfg.OutageLimit, l.cfg.RefusalLimit = limits.Outage, limits.Refusal
		l.now = time.Hour
		var p presence.Peer
		var s presence.Session
		switch o := (&Outbox{address: "node"}); sequence % 3 {
		case 1:
			s.Note(presence.Goodbye)
			l.Departed(l.now, o, Absence{Since: l.now, GoodbyeAt: l.now})
			p.Ended(limits, l.now, presence.Ending{Last: s.Peer(presence.Rails{}), Process: wire.NodeID{1}})
		case 2:
			l.Departed(l.now, o, Absence{Since: l.now - limits.Outage})
			p.Ended(limits, l.now, presence.Ending{Expired: true})
		}
		r, searchAt := l.route("node"), l.now
		for i, rest := 0, sequence/3; i < steps; i, rest = i+1, rest/choices {
			began, how := l.now, Miss(rest%3)
			l.now += periods[rest%choices/3]
			l.Missed(l.now, began, "node", how)
			p.Attempted(limits, l.now, presence.Attempt{SearchAt: searchAt, BeganAt: began, Outcome: outcomes[how]})
			for kind, once := range map[presence.Kind]bool{presence.Send: false, presence.Reply: true} {
				m := message("a", part)
				m.Target.Cache.Once = once
				deadline := limits.Deadline(p, presence.Wait{Kind: kind, SearchAt: searchAt})
				require.Equal(t, max(l.WaitEnds(r, m), l.now), max(deadline, l.now), "sequence %d, step %d, kind %d", sequence, i, kind)
			}
			deadline := limits.Deadline(p, presence.Wait{Kind: presence.Shutdown, SearchAt: searchAt, Since: began})
			require.Equal(t, l.Expected(l.now, "node"), l.now < deadline, "sequence %d, step %d", sequence, i)
		}
	}
}
