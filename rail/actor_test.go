package rail

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/supervision"
	"railyard/wire"
)

func TestRailDialsAndComesUp(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		assert.Equal(t, Connecting, fx.status().State)
		assert.Zero(t, fx.kind.count(), "nothing before Connect")
		fx.up()
		assert.Equal(t, []string{"join 1", "attach 1"}, fx.joiner.read())
		assert.Equal(t, []string{"RailUp"}, fx.published())
		assert.Equal(t, []string{"Joined"}, fx.parentMessages())
		s := fx.status()
		assert.Equal(t, uint64(1), s.Generation)
		assert.InDelta(t, 1, s.Weight, 0)
		fx.send(&Connect{})
		assert.Equal(t, 1, fx.kind.count(), "it is connected")
		fx.sleep(time.Second)
		assert.InDelta(t, 20, fx.joiner.generations[1].beats, 2)
		assert.Empty(t, fx.supervised())
	})
}

func TestRailEnablesKernelKeepalives(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		conn := &keepaliveConn{fakeConn: fx.kind.connect()}
		fx.kind.set(func(context.Context) (Conn, error) { return conn, nil })
		fx.joiner.change(func(j *fakeJoiner) { j.idle = true })
		fx.up()
		assert.Equal(t, time.Second, conn.every)
		fx.sleep(time.Minute)
		assert.InDelta(t, 4, fx.joiner.generations[1].beats, 1)
		assert.Equal(t, Up, fx.status().State)
	})
}

func TestRailReconnectsAfterFailure(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.up()
		fx.joiner.change(func(j *fakeJoiner) { j.inFlight = 4096 })
		fx.sleep(time.Second)
		fx.published()
		fx.kind.set(func(ctx context.Context) (Conn, error) {
			time.Sleep(30 * ms)
			return fx.kind.connect(), nil
		})
		fx.kind.newest().breakWith(errCable)
		fx.sleep(10 * ms)
		s := fx.status()
		assert.Equal(t, Down, s.State)
		assert.Contains(t, s.Reason, "cable cut")
		assert.Contains(t, s.Reason, "10.0.0.1:0 to 10.0.0.2:7400")
		down := <-fx.events
		assert.Equal(t, RailDown, down.Kind)
		assert.Equal(t, wire.Generation(1), down.Generation)
		assert.Equal(t, uint64(4096), down.InFlight)
		assert.Equal(t, supervision.Transient, down.Class)
		require.ErrorIs(t, down.Cause, errCable)
		assert.Equal(t, "10.0.0.2:7400", down.Remote)

		fx.sleep(30 * ms)
		assert.Equal(t, Probation, fx.status().State)
		assert.Less(t, fx.status().Weight, 0.5)
		back := <-fx.events
		assert.Equal(t, RailRejoined, back.Kind)
		assert.Equal(t, wire.Generation(3), back.Generation)
		assert.InDelta(t, 30, back.Outage.Milliseconds(), 2)
		fx.sleep(time.Minute)
		assert.Equal(t, Probation, fx.status().State, "the rail has no clock of its own")
		fx.endProbation()
		assert.Equal(t, Up, fx.status().State)
		assert.InDelta(t, 1, fx.status().Weight, 0)
		assert.Equal(t, []string{"RailUp"}, fx.published())
		assert.Equal(t, []string{"Joined", "Broke", "Joined"}, fx.parentMessages())
		assert.Equal(t, []string{"join 1", "attach 1", "lost 1", "join 3", "attach 3"}, fx.joiner.read())
		require.Len(t, fx.supervised(), 1)
	})
}

// fixed answers every failure with one directive.
func fixed(d supervision.Directive) func(*Config) {
	return func(c *Config) {
		c.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure,
			time.Duration) supervision.Directive {
			return d
		})
	}
}

func TestRedialsFollowPolicyDelay(t *testing.T) {
	var histories []supervision.History
	policy := supervision.PolicyFunc(func(h supervision.History, _ supervision.Failure,
		_ time.Duration) supervision.Directive {
		histories = append(histories, h)
		return supervision.Directive{Delay: time.Duration(h.Failures) * 100 * ms}
	})
	runFixture(t, func(c *Config) { c.Policy = policy }, func(t *testing.T, fx *fixture) {
		fx.kind.set(refused)
		fx.send(&Connect{})
		fx.sleep(1050 * ms)
		// 0, 100, 300, 600, 1000.
		require.Equal(t, 5, fx.kind.count())
		assert.InDelta(t, 400, fx.kind.dials[4].Sub(fx.kind.dials[3]).Milliseconds(), 1)
		assert.Equal(t, Connecting, fx.status().State)
		assert.Empty(t, fx.published(), "a rail that was never up does not go down")
		require.Len(t, fx.broke(), 5)
		for i, b := range fx.broke() {
			assert.Equal(t, wire.Generation(2*i+1), b.Generation)
			assert.False(t, b.Carried)
			assert.Zero(t, b.Failure.Generation)
			assert.Equal(t, i+1, histories[i].Failures)
		}
		fx.send(&Connect{})
		assert.Equal(t, 6, fx.kind.count(), "Connect does not wait")
		fx.kind.set(nil)
		fx.sleep(700 * ms)
		assert.Equal(t, Up, fx.status().State)
	})
}

func TestZeroDelayPolicyDoesNotSpin(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{}), func(t *testing.T, fx *fixture) {
		fx.kind.set(refused)
		fx.send(&Connect{})
		fx.sleep(100 * ms)
		assert.InDelta(t, 100, fx.kind.count(), 3)
	})
}

func TestRailGivesUpWhenThePolicyStopsIt(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Action: supervision.Stop}), func(t *testing.T, fx *fixture) {
		fx.up()
		fx.published()
		fx.kind.newest().breakWith(errCable)
		fx.sleep(ms)
		assert.Equal(t, []string{"RailDown", "RailGaveUp"}, fx.published())
		assert.Equal(t, []string{"Joined", "Broke", "GaveUp"}, fx.parentMessages())
		for _, m := range []any{&Connect{}, &LinkHint{Up: true}, &DialBeside{}, &Probe{}, &Reachable{Yes: true}} {
			fx.send(m)
		}
		fx.joiner.change(func(j *fakeJoiner) { j.of(9).joined = true })
		conn := fx.kind.connect()
		fx.send(&Accepted{Generation: 9, Conn: conn, Link: fakeLink{j: fx.joiner, g: 9}})
		fx.sleep(10 * time.Second)
		assert.Equal(t, 1, fx.kind.count())
		assert.Equal(t, Down, fx.status().State)
		assert.True(t, conn.gone())
	})
}

func TestReroutedRailWaitsForHint(t *testing.T) {
	for name, m := range map[string]any{"hint": &LinkHint{Up: true}, "retry": &Connect{}} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, fixed(supervision.Directive{Action: supervision.Reroute}), func(t *testing.T, fx *fixture) {
				fx.up()
				fx.kind.newest().breakWith(errCable)
				fx.sleep(time.Minute)
				fx.send(&Reachable{Yes: true})
				fx.send(&LinkHint{Up: false})
				assert.Equal(t, 1, fx.kind.count())
				fx.send(m)
				assert.Equal(t, 2, fx.kind.count())
				assert.Equal(t, Probation, fx.status().State)
			})
		})
	}
}

func TestRailEscalates(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Action: supervision.Escalate}), func(t *testing.T, fx *fixture) {
		fx.up()
		fx.kind.newest().breakWith(supervision.ErrGoodbye)
		fx.sleep(time.Minute)
		assert.Equal(t, []string{"Joined", "Broke", "Escalated"}, fx.parentMessages())
		assert.Equal(t, supervision.Peer, fx.broke()[0].Failure.Class)
		assert.Equal(t, 1, fx.kind.count())
	})
}

func TestUnknownActionStopsRail(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Action: 99}), func(t *testing.T, fx *fixture) {
		fx.up()
		fx.kind.newest().breakWith(errCable)
		fx.sleep(time.Minute)
		assert.Equal(t, []string{"Joined", "Broke", "GaveUp"}, fx.parentMessages())
	})
}

func TestRetireIgnoresOtherGenerations(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.up()
		fx.sleep(time.Second)
		fx.send(&Retire{Generation: 1, Cause: &SilenceError{Symptom: NoAnswer, For: time.Second, Limit: 120 * ms}})
		fx.sleep(ms)
		require.Len(t, fx.broke(), 1)
		assert.Equal(t, supervision.Path, fx.broke()[0].Failure.Class)
		assert.True(t, fx.broke()[0].Carried)
		assert.Equal(t, Probation, fx.status().State)
		for _, old := range []wire.Generation{0, 1, 2, 5} {
			fx.send(&Retire{Generation: old, Cause: errCable})
		}
		fx.sleep(ms)
		assert.Len(t, fx.broke(), 1)
		assert.Equal(t, uint64(3), fx.status().Generation)
	})
}

func TestRailFailsWhenTheSessionForgotItsGeneration(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.up()
		fx.joiner.change(func(j *fakeJoiner) { j.unknown = true })
		fx.sleep(100 * ms)
		assert.Empty(t, fx.broke(), "the session's own Retire knows better why")
		fx.sleep(100 * ms)
		fx.joiner.change(func(j *fakeJoiner) { j.unknown = false })
		fx.sleep(100 * ms)
		require.Len(t, fx.broke(), 1)
		assert.ErrorIs(t, fx.broke()[0].Failure, errRetired)
	})
}

func TestAcceptingRailNeverDials(t *testing.T) {
	accepts := func(c *Config) { c.Dials = false }
	runFixture(t, accepts, func(t *testing.T, fx *fixture) {
		fx.send(&Connect{})
		fx.send(&LinkHint{Up: true})
		assert.Zero(t, fx.kind.count())
		accept := func(g wire.Generation) *fakeConn {
			fx.joiner.change(func(j *fakeJoiner) { j.of(g).joined = true })
			conn := fx.kind.connect()
			fx.send(&Accepted{Generation: g, Conn: conn, Link: fakeLink{j: fx.joiner, g: g}})
			return conn
		}
		first := accept(1)
		assert.Equal(t, Up, fx.status().State)
		first.breakWith(errCable)
		fx.sleep(time.Second)
		assert.Equal(t, Down, fx.status().State)
		require.Len(t, fx.broke(), 1)
		assert.Equal(t, supervision.Reroute, fx.broke()[0].Directive.Action, "it cannot restart what the peer dials")

		second := accept(3)
		assert.Equal(t, Probation, fx.status().State)
		assert.Equal(t, []string{"RailUp", "RailDown", "RailRejoined"}, fx.published())

		// The peer lost it and dials anew before this side has noticed.
		accept(5)
		assert.True(t, second.gone())
		assert.Equal(t, uint64(5), fx.status().Generation)
		assert.Equal(t, []string{"RailDown", "RailRejoined"}, fx.published())
		require.Len(t, fx.broke(), 2)
		require.ErrorIs(t, fx.broke()[1].Failure, ErrSuperseded)

		stale := accept(4)
		assert.True(t, stale.gone())
		assert.Equal(t, uint64(5), fx.status().Generation)
		assert.Zero(t, fx.kind.count())
	})
}

func TestRailNeverUpIsPublishedOnce(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.kind.set(refused)
		fx.send(&Connect{})
		fx.sleep(4 * time.Second)
		assert.Empty(t, fx.published())
		fx.sleep(20 * time.Second)
		assert.Equal(t, []string{"RailNeverUp"}, fx.published())
		assert.Contains(t, fx.status().Reason, "refused")
		fx.kind.set(nil)
		fx.sleep(10 * time.Second)
		assert.Equal(t, []string{"RailUp"}, fx.published(), "and is not forgotten")
	})
	runFixture(t, func(c *Config) { c.Dials = false }, func(t *testing.T, fx *fixture) {
		fx.sleep(6 * time.Second)
		e := <-fx.events
		assert.Equal(t, RailNeverUp, e.Kind)
		require.ErrorIs(t, e.Cause, errNotDialed)
	})
}

func TestReachablePeerShortensBackoff(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Delay: 5 * time.Second}), func(t *testing.T, fx *fixture) {
		fx.kind.set(refused)
		fx.send(&Connect{})
		fx.sleep(100 * ms)
		fx.send(&Reachable{Yes: true})
		fx.sleep(900 * ms)
		assert.Equal(t, 1, fx.kind.count())
		fx.sleep(101 * ms)
		assert.Equal(t, 2, fx.kind.count())
	})
}

func TestRailDialsAtOnceWhenItsLinkComesUp(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Delay: time.Minute}), func(t *testing.T, fx *fixture) {
		fx.kind.set(blackHoled)
		fx.send(&Connect{})
		fx.sleep(500 * ms)
		fx.kind.set(nil)
		fx.send(&LinkHint{Up: true})
		assert.Equal(t, Up, fx.status().State, "the dial in progress was sent into the void: a new one")
		assert.Empty(t, fx.broke(), "nobody failed")
		assert.Equal(t, uint64(3), fx.status().Generation)

		fx.kind.set(blackHoled)
		fx.kind.newest().breakWith(errCable)
		fx.sleep(5 * time.Second)
		assert.Equal(t, 3-1, fx.kind.count(), "waiting for a minute")
		fx.kind.set(nil)
		fx.send(&LinkHint{Up: true})
		assert.Equal(t, Probation, fx.status().State)
	})
}

func TestDialTimeoutIsPathFailure(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Delay: time.Minute}), func(t *testing.T, fx *fixture) {
		fx.kind.set(blackHoled)
		fx.send(&Connect{})
		fx.sleep(999 * ms)
		assert.Empty(t, fx.broke())
		fx.sleep(2 * ms)
		require.Len(t, fx.broke(), 1)
		assert.Equal(t, supervision.Path, fx.broke()[0].Failure.Class)
	})
}

func TestHandshakeTimesOut(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Delay: time.Minute}), func(t *testing.T, fx *fixture) {
		fx.joiner.change(func(j *fakeJoiner) {
			j.join = func(_ context.Context, _ wire.Generation, conn Conn) (SessionLink, error) {
				// A peer that says nothing, and a handshake that does not look at its context.
				_, err := conn.Read(nil)
				return nil, err
			}
		})
		fx.send(&Connect{})
		fx.sleep(1999 * ms)
		assert.Empty(t, fx.broke())
		fx.sleep(2 * ms)
		require.Len(t, fx.broke(), 1)
		assert.Equal(t, supervision.Path, fx.broke()[0].Failure.Class)
		require.ErrorIs(t, fx.broke()[0].Failure, context.DeadlineExceeded)
		assert.True(t, fx.kind.newest().gone())
	})
}

func TestLateHandshakeIsReportedLost(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Delay: time.Minute}), func(t *testing.T, fx *fixture) {
		fx.joiner.change(func(j *fakeJoiner) {
			j.join = func(context.Context, wire.Generation, Conn) (SessionLink, error) {
				time.Sleep(3 * time.Second)
				return fakeLink{}, nil
			}
		})
		fx.send(&Connect{})
		fx.sleep(4 * time.Second)
		require.Len(t, fx.broke(), 1)
		assert.Equal(t, []string{"join 1", "lost 1"}, fx.joiner.read())
	})
}

func TestStopDuringHandshakeReportsGenerationLost(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.joiner.change(func(j *fakeJoiner) {
			j.join = func(context.Context, wire.Generation, Conn) (SessionLink, error) {
				time.Sleep(100 * ms)
				return fakeLink{}, nil
			}
		})
		fx.send(&Connect{})
		fx.sleep(50 * ms)
		require.NoError(t, fx.system.Root.StopFuture(fx.rail).Wait())
		fx.sleep(time.Second)
		assert.Equal(t, []string{"join 1", "lost 1"}, fx.joiner.read())
		assert.Empty(t, fx.supervised())
	})
}

func TestPanicInJoinIsBugFailure(t *testing.T) {
	runFixture(t, fixed(supervision.Directive{Delay: time.Minute}), func(t *testing.T, fx *fixture) {
		fx.joiner.change(func(j *fakeJoiner) {
			j.join = func(context.Context, wire.Generation, Conn) (SessionLink, error) { panic("session bug") }
		})
		fx.send(&Connect{})
		require.Len(t, fx.broke(), 1)
		assert.Equal(t, supervision.Bug, fx.broke()[0].Failure.Class)
		var panicked *PanicError
		require.ErrorAs(t, fx.broke()[0].Failure, &panicked)
		assert.NotEmpty(t, panicked.Stack)
	})
}

func TestConfigNamesWhatIsMissing(t *testing.T) {
	var whole Config
	runFixture(t, func(c *Config) { whole = *c }, func(*testing.T, *fixture) {})
	require.NoError(t, whole.Validate())
	seen := map[string]bool{}
	for _, spoil := range []func(*Config){
		func(c *Config) { c.Joiner = nil }, func(c *Config) { c.Policy = nil }, func(c *Config) { c.Clock = nil },
		func(c *Config) { c.Track = nil }, func(c *Config) { c.Kind = nil }, func(c *Config) { c.Remote = "" },
		func(c *Config) { c.DialTimeout = -1 }, func(c *Config) { c.HandshakeTimeout = -1 },
		func(c *Config) { c.ReportAfter = -1 },
	} {
		cfg := whole
		spoil(&cfg)
		_, err := Props(cfg)
		require.ErrorIs(t, err, ErrConfig)
		require.False(t, seen[err.Error()], err)
		seen[err.Error()] = true
	}
	whole.Health.Stall = -1
	_, err := Props(whole)
	require.ErrorIs(t, err, ErrHealth)
	require.False(t, errors.Is(err, ErrConfig))
}
