package outbound

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAbsencesAreBoundedButKeptWhileMessagesWait(t *testing.T) {
	l := newTestLobby(t, 0)
	l.send("wanted", "a", 1)
	l.Missed(l.now, l.now, "wanted", Refused)
	for i := range 3 * maxAbsences {
		l.Missed(l.now, l.now, strconv.Itoa(i), Refused)
	}
	require.Len(t, l.absences.byAddress, maxAbsences+1)
	require.NotZero(t, l.Absence("wanted"))
	require.Zero(t, l.Absence("0"))
}

func TestAnAbsenceCoversAllAddressesOfANodeUntilItReturns(t *testing.T) {
	l := newTestLobby(t, 0)
	l.book["advertised"] = "node"
	o := l.connect("node")
	l.Link(l.now, l.route("alias"), o)
	l.Departed(l.now, o, Absence{Since: l.now, GoodbyeAt: l.now})
	l.Missed(l.now+time.Hour, l.now+time.Hour, "advertised", Refused)
	for _, address := range []string{"node", "alias", "advertised"} {
		require.Equal(t, l.now, l.Absence(address).Since, address)
	}
	l.Returned("node")
	require.Empty(t, l.absences.byAddress)
}

func TestOneFailedAttemptLongAgoDoesNotShortenTheWait(t *testing.T) {
	l := newTestLobby(t, 0)
	l.cfg.OutageLimit = time.Minute
	l.Missed(l.now, l.now, "node", Refused)
	l.now += time.Hour
	l.Missed(l.now, l.now, "node", Refused)
	require.Equal(t, l.now+time.Minute, l.WaitEnds(l.route("node"), message("a", part)))
}

func TestAProcessThatOutlivesItsGoodbyeAtMostDoublesTheWait(t *testing.T) {
	l := newTestLobby(t, 0)
	l.cfg.OutageLimit = time.Minute
	goodbye := l.now
	for _, step := range []struct{ after, wait time.Duration }{
		{0, time.Minute},
		{20 * time.Second, 80 * time.Second},
		{time.Minute, 2 * time.Minute},
		{time.Hour, 2 * time.Minute},
	} {
		l.now = goodbye + step.after
		l.Missed(l.now, l.now, "node", StillLeaving)
		require.Equal(t, goodbye+step.wait, l.WaitEnds(l.route("node"), message("a", part)), "after %s", step.after)
	}
}
