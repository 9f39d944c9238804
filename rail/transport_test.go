package rail

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/supervision"
	"railyard/wire"
)

// panicOn makes an actor panic at the messages that when selects.
func panicOn(when func(message any) bool) func(*actor.Props) *actor.Props {
	return func(p *actor.Props) *actor.Props {
		return p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(c actor.ReceiverContext, m *actor.MessageEnvelope) {
				if when(m.Message) {
					panic("tripped")
				}
				next(c, m)
			}
		}))
	}
}

// transport is where the newest generation's operations go.
func (fx *fixture) transport() (*actor.PID, wire.Generation) {
	fx.joiner.mu.Lock()
	defer fx.joiner.mu.Unlock()
	for g := fx.joiner.last; g > 0; g-- {
		if l := fx.joiner.generations[g]; l != nil && l.attached {
			return l.transport, g
		}
	}
	return nil, 0
}

func (fx *fixture) offers(g wire.Generation) int {
	fx.joiner.mu.Lock()
	defer fx.joiner.mu.Unlock()
	return fx.joiner.of(g).offers
}

func TestTransportDropsWorkOfOtherGenerations(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.up()
		pid, g := fx.transport()
		for _, m := range []any{
			&Put{Op: 1, Lane: 7, Generation: g}, &Get{Op: 2, Lane: 7, Generation: g},
			&Serve{Op: 3, Lane: 7, Generation: g},
			&Put{Op: 4, Lane: 8, Generation: g}, &Put{Op: 5, Lane: 7, Generation: g + 2}, &Put{Op: 6, Lane: 7},
			&Cancel{Op: 7, Lane: 7, Generation: g}, &Cancel{Op: 8, Lane: 7, Generation: g + 2},
			&Cancel{Op: 9, Lane: 6, Generation: g}, Put{Op: 10, Lane: 7, Generation: g}, "nonsense",
		} {
			fx.system.Root.Send(pid, m)
		}
		synctest.Wait()
		assert.Equal(t, 3, fx.offers(g))
		assert.Equal(t, "withdraw 1 7", fx.joiner.read()[2])
		assert.Len(t, fx.joiner.read(), 3)

		// The restarted transport drops messages for its earlier generation.
		fx.kind.newest().breakWith(errCable)
		fx.sleep(100 * ms)
		again, next := fx.transport()
		require.True(t, again.Equal(pid), "the child is restarted, not replaced")
		require.Equal(t, g+2, next)
		fx.system.Root.Send(pid, &Put{Op: 11, Lane: 7, Generation: g})
		fx.system.Root.Send(pid, &Put{Op: 12, Lane: 7, Generation: next})
		synctest.Wait()
		assert.Equal(t, 3, fx.offers(g))
		assert.Equal(t, 1, fx.offers(next))
	})
}

func TestTransportPanicCostsOneGeneration(t *testing.T) {
	var puts atomic.Int64
	panics := panicOn(func(m any) bool {
		_, put := m.(*Put)
		return put && puts.Add(1)%100 == 0
	})
	change := func(c *Config) {
		fixed(supervision.Directive{Delay: 10 * ms})(c)
		c.TransportProps = panics
	}
	runFixture(t, change, func(t *testing.T, fx *fixture) {
		fx.up()
		stop := make(chan struct{})
		for range 4 {
			fx.work.Go(func() {
				for {
					pid, g := fx.transport()
					fx.system.Root.Send(pid, &Put{Op: "op", Lane: 7, Generation: g})
					select {
					case <-stop:
						return
					case <-time.After(ms):
					}
				}
			})
		}
		fx.sleep(2 * time.Second)
		close(stop)
		fx.sleep(6 * time.Second)
		fx.endProbation()
		require.NotEmpty(t, fx.broke())
		for _, b := range fx.broke() {
			assert.Equal(t, supervision.Bug, b.Failure.Class)
			assert.Equal(t, "7", b.Failure.Rail)
			if b.Carried {
				assert.Equal(t, uint64(b.Generation), b.Failure.Generation, "a panic is its generation's failure")
			}
			assert.Contains(t, b.Failure.Error(), "tripped")
		}
		assert.Equal(t, Up, fx.status().State)
	})
}

func TestTransportPanicClosesConnection(t *testing.T) {
	panics := panicOn(func(m any) bool { _, put := m.(*Put); return put })
	change := func(c *Config) {
		fixed(supervision.Directive{Delay: time.Minute})(c)
		c.TransportProps = panics
	}
	runFixture(t, change, func(t *testing.T, fx *fixture) {
		fx.up()
		pid, g := fx.transport()
		fx.system.Root.Send(pid, &Put{Op: "op", Lane: 7, Generation: g})
		synctest.Wait()
		assert.True(t, fx.kind.newest().gone(), "work moves now, whenever the rail comes back")
		assert.Equal(t, "lost 1", fx.joiner.read()[2])
	})
}

func TestTransportMayPanicInItsLifecycle(t *testing.T) {
	for name, sick := range map[string]func(any) bool{
		"started":    func(m any) bool { _, is := m.(*actor.Started); return is },
		"restarting": func(m any) bool { _, is := m.(*actor.Restarting); return is },
		"dialed":     func(m any) bool { _, is := m.(*dialed); return is },
		"broken":     func(m any) bool { _, is := m.(*broken); return is },
		"fail":       func(m any) bool { _, is := m.(*fail); return is },
	} {
		t.Run(name, func(t *testing.T) {
			var left atomic.Int64
			left.Store(3)
			panics := panicOn(func(m any) bool { return sick(m) && left.Add(-1) >= 0 })
			runFixture(t, func(c *Config) { c.TransportProps = panics }, func(t *testing.T, fx *fixture) {
				fx.send(&Connect{})
				for range 4 {
					fx.sleep(10 * time.Second)
					fx.kind.newest().breakWith(errCable)
					fx.sleep(10 * time.Second)
					fx.send(&Retire{Generation: wire.Generation(fx.status().Generation), Cause: errCable})
				}
				fx.sleep(10 * time.Second)
				assert.Negative(t, left.Load(), "the trap was used up")
				fx.endProbation()
				assert.Equal(t, Up, fx.status().State)
			})
		})
	}
}

func TestRailActorResumesAfterRestart(t *testing.T) {
	var left atomic.Int64
	left.Store(1)
	panics := panicOn(func(m any) bool {
		_, probe := m.(*Probe)
		return probe && left.Add(-1) >= 0
	})
	runFixture(t, func(c *Config) { c.RailProps = panics }, func(t *testing.T, fx *fixture) {
		fx.up()
		fx.sleep(time.Second)
		fx.published()
		first := fx.kind.newest()
		fx.send(&Probe{})
		fx.sleep(10 * ms)
		assert.True(t, first.gone())
		assert.Equal(t, Probation, fx.status().State)
		assert.Equal(t, []string{"RailDown", "RailRejoined"}, fx.published())
		assert.Equal(t, []string{"join 1", "attach 1", "lost 1", "join 3", "attach 3"}, fx.joiner.read())
		// The parent's supervisor handled the panic, so it is not one of the rail's own failures.
		require.Len(t, fx.supervised(), 1)
		fx.mu.Lock()
		fx.supervisorEvents = nil
		fx.mu.Unlock()
		// Timers from before the restart are ignored, and monitoring continues.
		fx.makeSuspect()
	})
}

// runBareTransport runs a transport without a rail, under a supervisor that only records failures.
func runBareTransport(t *testing.T, run func(fx *fixture, pid *actor.PID, c *transportChild, failures *[]any)) {
	t.Helper()
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		cfg := Config{ID: 7, Joiner: fx.joiner, Kind: fx.kind, Clock: fx.joiner.clock, Track: func(f func()) { fx.work.Go(f) }}
		cfg = cfg.withDefaults()
		c := &transportChild{}
		c.attempt.Store(newAttempt(&cfg, 9))
		var failures []any
		count := actor.NewOneForOneStrategy(0, 0, func(reason any) actor.Directive {
			failures = append(failures, reason)
			return actor.ResumeDirective
		})
		props := actor.PropsFromProducer(func() actor.Actor { return &transport{cfg: &cfg, child: c} },
			actor.WithDispatcher(actor.NewSynchronizedDispatcher(1)))
		var pid *actor.PID
		parent := fx.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, is := ctx.Message().(*actor.Started); is {
				pid = ctx.Spawn(props)
			}
		}, actor.WithSupervisor(count), actor.WithDispatcher(actor.NewSynchronizedDispatcher(1))))
		synctest.Wait()
		run(fx, pid, c, &failures)
		require.NoError(t, fx.system.Root.StopFuture(parent).Wait())
		fx.mu.Lock()
		fx.supervisorEvents = nil
		fx.mu.Unlock()
	})
}

func TestTransportIgnoresStaleMessages(t *testing.T) {
	runBareTransport(t, func(fx *fixture, pid *actor.PID, c *transportChild, failures *[]any) {
		own := c.attempt.Load()
		other := newAttempt(own.cfg, 11)
		f := own.failure(errCable)
		for _, m := range []any{
			&broken{attempt: other, cause: errCable}, &fail{attempt: other, failure: f}, &dialed{attempt: other, link: fakeLink{}},
			&dialRestarted{attempt: own}, &dialRestarted{attempt: other},
		} {
			fx.system.Root.Send(pid, m)
			synctest.Wait()
		}
		assert.Empty(fx.t, *failures)
		assert.Equal(fx.t, []string{"join 9", "attach 9"}, fx.joiner.read(), "one life, begun once")

		// The call that ended the attempt reports the cause, so the transport does not.
		own.end(f)
		fx.system.Root.Send(pid, &broken{attempt: own, cause: errCable})
		assert.Empty(fx.t, *failures)
		fx.system.Root.Send(pid, &fail{attempt: own, failure: f})
		assert.Equal(fx.t, []any{f}, *failures)
	})
}

func TestEndedAttemptDoesNotRun(t *testing.T) {
	runBareTransport(t, func(fx *fixture, _ *actor.PID, c *transportChild, _ *[]any) {
		cfg := c.attempt.Load().cfg
		l := newAttempt(cfg, 11)
		conn := fx.kind.connect()
		require.True(fx.t, l.adopt(conn))
		l.end(errCable)
		assert.False(fx.t, l.run(fakeLink{}, func(error) {}))
		assert.Zero(fx.t, conn.runs)
		late := fx.kind.connect()
		assert.False(fx.t, l.adopt(late))
		synctest.Wait()
		assert.True(fx.t, late.gone())
	})
}

// transportTracker records the transports that are running.
type transportTracker struct {
	mu    sync.Mutex
	alive map[string]bool
}

func (n *transportTracker) count(p *actor.Props) *actor.Props {
	return p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(c actor.ReceiverContext, m *actor.MessageEnvelope) {
			n.mu.Lock()
			switch m.Message.(type) {
			case *actor.Started:
				n.alive[c.Self().Id] = true
			case *actor.Stopped:
				delete(n.alive, c.Self().Id)
			}
			n.mu.Unlock()
			next(c, m)
		}
	}))
}

// Commands and faults arrive in a seeded random order, with real concurrency. The invariants of fixture.close must hold, and the rail must
// come up when the faults end.
func TestRailUnderRandomFaults(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 7))
			var sick atomic.Bool
			var dice atomic.Uint64
			panics := panicOn(func(m any) bool {
				switch m.(type) {
				case *Put, *dialed, *broken, *fail, *actor.Restarting:
					return sick.Load() && dice.Add(0x9e3779b97f4a7c15)%16 == 0
				}
				return false
			})
			all := &transportTracker{alive: map[string]bool{}}
			change := func(c *Config) {
				c.TransportProps = func(p *actor.Props) *actor.Props { return panics(all.count(p)) }
				c.Dials = seed%4 != 0
			}
			runFixture(t, change, func(t *testing.T, fx *fixture) {
				sick.Store(true)
				fx.send(&Connect{})
				for range 300 {
					fx.randomEvent(random)
					if random.IntN(3) == 0 {
						time.Sleep(time.Duration(random.IntN(200)) * ms)
					}
				}
				sick.Store(false)
				fx.kind.set(nil)
				fx.joiner.change(func(j *fakeJoiner) { j.silent, j.unknown, j.join = false, false, nil })
				fx.sleep(10 * time.Second)
				if seed%4 == 0 {
					fx.acceptNext()
				}
				fx.sleep(10 * time.Second)
				fx.endProbation()
				require.Equal(t, Up, fx.status().State)
				fx.checkGenerationsIncrease(t)
				all.mu.Lock()
				defer all.mu.Unlock()
				require.Len(t, all.alive, 1, "one transport is left")
			})
		})
	}
}

// acceptNext hands the rail a connection that the peer dialed.
func (fx *fixture) acceptNext() {
	g := fx.joiner.NextGeneration(7)
	fx.joiner.change(func(j *fakeJoiner) { j.of(g).joined = true })
	fx.system.Root.Send(fx.rail, &Accepted{Generation: g, Conn: fx.kind.connect(), Link: fakeLink{j: fx.joiner, g: g}})
}

// randomEvent applies one random command or fault.
func (fx *fixture) randomEvent(random *rand.Rand) {
	root := fx.system.Root
	switch random.IntN(16) {
	case 0:
		root.Send(fx.rail, &Connect{})
	case 1, 2:
		root.Send(fx.rail, &DialBeside{})
	case 3:
		root.Send(fx.rail, &LinkHint{Up: random.IntN(2) == 0})
	case 4:
		root.Send(fx.rail, &Reachable{Yes: random.IntN(2) == 0})
	case 5:
		root.Send(fx.rail, &Probe{})
	case 6:
		_, g := fx.transport()
		root.Send(fx.rail, &Retire{Generation: g, Cause: errCable})
	case 7:
		fx.acceptNext()
	case 8, 9:
		fx.kind.mu.Lock()
		conns := fx.kind.conns
		fx.kind.mu.Unlock()
		if len(conns) > 0 {
			conns[len(conns)-1-random.IntN(min(3, len(conns)))].breakWith(errCable)
		}
	case 10:
		fx.joiner.change(func(j *fakeJoiner) { j.silent = !j.silent })
	case 11:
		fx.joiner.change(func(j *fakeJoiner) { j.unknown = random.IntN(4) == 0 })
	case 12:
		fx.kind.set(refused)
	case 13:
		fx.kind.set(blackHoled)
	case 14:
		fx.kind.set(nil)
	default:
		pid, g := fx.transport()
		if pid != nil {
			root.Send(pid, &Put{Op: "op", Lane: 7, Generation: g})
		}
	}
}

// checkGenerationsIncrease checks the order of the generations that carried traffic.
func (fx *fixture) checkGenerationsIncrease(t *testing.T) {
	t.Helper()
	fx.mu.Lock()
	defer fx.mu.Unlock()
	last := wire.Generation(0)
	for _, m := range fx.toParent {
		if joined, is := m.(*Joined); is {
			require.Greater(t, joined.Generation, last)
			last = joined.Generation
		}
	}
}

func TestConnectionsOwnErrorIsTheCauseIfTheRailFailsItFirst(t *testing.T) {
	runBareTransport(t, func(fx *fixture, pid *actor.PID, c *transportChild, failures *[]any) {
		a, conn := c.attempt.Load(), newFakeConn()
		a.connection().Close()
		require.True(fx.t, a.adopt(conn))
		require.True(fx.t, a.run(fakeLink{}, func(error) {})) // the report never reaches the transport
		conn.breakWith(errCable)
		synctest.Wait()
		c.pid = pid
		(&railActor{system: fx.system}).fail(c, ErrSuperseded)
		synctest.Wait()
		require.Len(fx.t, *failures, 1)
		require.ErrorIs(fx.t, (*failures)[0].(error), errCable)
	})
}
