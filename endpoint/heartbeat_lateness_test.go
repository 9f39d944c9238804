package endpoint

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// lateReaderKind dials connections that report the host's acknowledgements, and whose readers may be late.
type lateReaderKind struct {
	rail.Kind
	// wait is the time before each read, on the first rail and on the others.
	wait [2]atomic.Int64
	// proxied makes a black hole acknowledge what it swallows.
	proxied bool
	// local shows the bytes that wait for a late reader. Otherwise it stands for one at the peer.
	local bool
}

func (k *lateReaderKind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	conn, err := k.Kind.Dial(ctx, local, remote)
	if err != nil {
		return nil, err
	}
	c := &lateConn{Conn: conn, wait: &k.wait[1], kind: k}
	if strings.HasPrefix(remote, "b0") {
		c.wait = &k.wait[0]
	}
	return c, nil
}

type lateConn struct {
	rail.Conn
	rail.Link
	wait *atomic.Int64
	kind *lateReaderKind
}

func (c *lateConn) Unread() bool { return c.kind.local && c.wait.Load() > 0 }

func (c *lateConn) Run(link rail.Link, lost func(error)) {
	c.Link = link
	c.Conn.Run(c, lost)
}

func (c *lateConn) Want(in *rma.Scatter) error {
	time.Sleep(time.Duration(c.wait.Load()))
	return c.Link.Want(in)
}

func (c *lateConn) Acknowledged() (total uint64, awaited, ok bool) {
	n, ok := c.Unacked()
	return 0, n > 0 && !c.kind.proxied, ok
}

func (k *lateReaderKind) bed(t *testing.T, rails int) *bed {
	neverSuspect := func(c *Config) { c.Health.Floor, c.Health.Ceiling = time.Hour, time.Hour }
	bd := virtualBed(t, bedSpec{rails: rails, b: neverSuspect, a: func(c *Config) {
		k.Kind = c.Kinds[railtest.KindPipe]
		c.Kinds = map[string]rail.Kind{railtest.KindPipe: k}
	}})
	bd.measureRails()
	t.Cleanup(func() { k.delay(0, 0) })
	return bd
}

func (k *lateReaderKind) delay(first, others time.Duration) {
	k.wait[0].Store(int64(first))
	k.wait[1].Store(int64(others))
}

// untilRailDown sends messages and pings until a rail of a fails, and returns how long that took, or limit.
func (bd *bed) untilRailDown(limit time.Duration) time.Duration {
	began := time.Now()
	for time.Since(began) < limit && len(bd.a.events.of(rail.RailDown)) == 0 {
		require.NoError(bd.t, bd.a.Route(bd.b.Address()).Send(bd.t.Context(), &outbound.Message{Target: outbound.NewName("sink"), Type: outbound.NewName("text")}))
		bd.ab.probeRails()
		pass(25 * time.Millisecond)
	}
	return time.Since(began)
}

// With one rail, the rival of the late connection is a candidate.
func TestALateProcessKeepsItsRails(t *testing.T) {
	for _, rails := range []int{1, 2, 4} {
		virtually(t, func(t *testing.T) {
			var k lateReaderKind
			bd := k.bed(t, rails)
			k.delay(900*time.Millisecond, 200*time.Millisecond)
			require.Equal(t, 5*time.Second, bd.untilRailDown(5*time.Second), "%d rails", rails)
			require.NotEmpty(t, bd.a.events.of(rail.RailSuspect))
		})
	}
}

func TestLatenessSparesOnlyAWorkingPathAndNotForLong(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		proxied              bool
		witness, least, most time.Duration
	}{
		"stalled proxy, prompt witness":    {true, 0, 120 * ms, 175 * ms},
		"stalled proxy, loaded witness":    {true, 35 * ms, 120 * ms, 225 * ms},
		"stalled proxy, late witness":      {true, 100 * ms, 500 * ms, 900 * ms},
		"stalled proxy, very late witness": {true, 1800 * ms, 10000 * ms, 10100 * ms},
		"dead path, late witness":          {false, 100 * ms, 120 * ms, 250 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				k := lateReaderKind{proxied: c.proxied}
				bd := k.bed(t, 2)
				k.delay(0, c.witness)
				bd.cables[0].BlackHole(bothWays)
				took := bd.untilRailDown(time.Minute)
				require.GreaterOrEqual(t, took, c.least)
				require.LessOrEqual(t, took, c.most)
			})
		})
	}
}

func TestAnUnreadAnswerOutweighsAPromptWitness(t *testing.T) {
	virtually(t, func(t *testing.T) {
		k := lateReaderKind{local: true}
		bd := k.bed(t, 2)
		k.delay(1500*time.Millisecond, 0) // for the first second, the checks only wait for the reader
		require.Equal(t, 3*time.Second, bd.untilRailDown(3*time.Second))
		require.NotEmpty(t, bd.a.events.of(rail.RailSuspect))
	})
}

func TestPastLatenessIsForgotten(t *testing.T) {
	virtually(t, func(t *testing.T) {
		k := lateReaderKind{proxied: true}
		bd := k.bed(t, 2)
		k.delay(0, 100*time.Millisecond)
		require.Equal(t, time.Second, bd.untilRailDown(time.Second))
		k.delay(0, 0)
		require.Equal(t, time.Second, bd.untilRailDown(time.Second))
		bd.cables[0].BlackHole(bothWays)
		require.LessOrEqual(t, bd.untilRailDown(time.Minute), 175*time.Millisecond)
	})
}

func TestACandidateReplacesAConnectionThatStaysLate(t *testing.T) {
	virtually(t, func(t *testing.T) {
		var k lateReaderKind
		bd := k.bed(t, 1)
		k.delay(4*time.Second, 0)
		require.InDelta(t, 2.25, bd.untilRailDown(time.Minute).Seconds(), 0.25)
	})
}

func TestAHungReaderLosesItsRail(t *testing.T) {
	for _, rails := range []int{1, 2} {
		virtually(t, func(t *testing.T) {
			bd := new(lateReaderKind).bed(t, rails)
			bd.b.delay.Store(int64(15 * time.Second))
			require.NoError(t, bd.a.Route(bd.b.Address()).Send(t.Context(), &outbound.Message{Target: outbound.NewName("slow"), Type: outbound.NewName("text")}))
			pass(9 * time.Second)
			bd.b.delay.Store(0)
			require.Empty(t, bd.a.events.of(rail.RailSuspect))
			pass(2 * time.Second)
			require.NotEmpty(t, bd.a.events.of(rail.RailDown), "%d rails", rails)
			require.NoError(t, bd.ab.Flush(t.Context()))
		})
	}
}

// Distance is no lateness: the stalled rail fails once the distant one has answered, however far that is.
func TestAStalledProxyGainsNothingBesideADistantRail(t *testing.T) {
	for _, trip := range []time.Duration{400 * time.Millisecond, 800 * time.Millisecond} {
		virtually(t, func(t *testing.T) {
			k := lateReaderKind{proxied: true}
			bd := k.bed(t, 2)
			bd.cables[1].(*pipeWire).Delay(bothWays, trip/2)
			bd.cables[1].Reset() // its next connection has never seen a shorter round trip
			pass(20 * time.Second)
			before := len(bd.a.events.of(rail.RailDown))
			bd.cables[0].BlackHole(bothWays)
			bd.ab.probeRails()
			bd.ab.StartPut(bd.b.register(t, 100, rma.RemoteWrite).Key(), 0, make([]byte, 100))
			began := time.Now()
			for len(bd.a.events.of(rail.RailDown)) == before && time.Since(began) < time.Minute {
				pass(10 * time.Millisecond)
			}
			require.Less(t, time.Since(began), trip+300*time.Millisecond, "a round trip of %v", trip)
		})
	}
}
