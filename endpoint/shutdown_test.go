package endpoint

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/shutdown"
	"railyard/rail/railtest"
	"railyard/rma"
)

// virtualNodes starts two nodes that are not connected, on a network with the given one-way delay.
func virtualNodes(t *testing.T, delay time.Duration) (a, b *peer, ground *ground) {
	g := newGround(t, railtest.KindPipe, 2)
	quiet := func(c *Config) { c.Links = noLinks }
	b = launch(t, g, g.far, quiet)
	a = launch(t, g, g.near, quiet)
	for _, c := range g.cables {
		w := c.(*pipeWire)
		for _, o := range append(w.others, w.Wire) {
			o.Delay(bothWays, delay)
		}
	}
	return a, b, g
}

func TestShutdownOfANodeThatNeverHadAPeer(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a, _, _ := virtualNodes(t, 0)
		took, err := a.timeShutdown(t, time.Minute)
		require.NoError(t, err)
		require.Less(t, took, time.Second)
		_, err = a.Connect(context.Background(), "b0:1")
		require.ErrorIs(t, err, rma.ErrShutdown)
	})
}

// Messages that still wait for a first connection are reported as undelivered.
func TestShutdownBeforeTheFirstDialSucceeds(t *testing.T) {
	for name, fault := range map[string]func(cable){
		"nobody listens": func(cable) {}, "cut": cable.Cut, "silent": func(c cable) { c.BlackHole(bothWays) },
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				a, b, g := virtualNodes(t, 0)
				address := b.Address()
				if name == "nobody listens" {
					address = "c0:1"
				}
				for _, c := range g.cables {
					fault(c)
				}
				for i := range 5 {
					require.NoError(t, a.Route(address).TrySend(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: make([]byte, i)}))
				}
				pass(700 * time.Millisecond)
				took, err := a.timeShutdown(t, time.Minute)
				require.ErrorContains(t, err, "5 undelivered messages")
				require.Len(t, a.undelivered(), 5)
				if name == "nobody listens" {
					require.Less(t, took, time.Second)
					require.ErrorIs(t, err, rma.ErrShutdown)
				} else {
					require.InDelta(t, a.Manager.cfg.OutageLimit, took, float64(time.Second))
					require.ErrorIs(t, err, rma.ErrNoRoute)
				}
			})
		})
	}
}

// With a delay of 200 ms, finding the peer and joining two rails takes seconds. Either node, or both, may shut down at any moment of
// that.
func TestShutdownDuringHandshakes(t *testing.T) {
	t.Parallel()
	moments := fewer(40)
	for _, who := range []string{"dialer", "acceptor", "both"} {
		t.Run(who, func(t *testing.T) {
			for i := range moments {
				at := 4 * time.Second * time.Duration(i) / time.Duration(moments)
				virtually(t, func(t *testing.T) { leaveAt(t, who, at) })
			}
		})
	}
}

func leaveAt(t *testing.T, who string, at time.Duration) {
	a, b, _ := virtualNodes(t, 200*time.Millisecond)
	type result struct {
		e   *Endpoint
		err error
	}
	connected := make(chan result, 1)
	ctx, done := context.WithTimeout(context.Background(), 20*time.Second)
	defer done()
	go func() {
		e, err := a.Connect(ctx, b.Address())
		connected <- result{e, err}
	}()
	pass(at)
	ends := make(chan error, 2)
	leaving := map[string][]*peer{"dialer": {a}, "acceptor": {b}, "both": {a, b}}[who]
	start := time.Now()
	for _, p := range leaving {
		go func() {
			_, err := p.timeShutdown(t, 10*time.Second)
			ends <- err
		}()
	}
	for range leaving {
		require.NoError(t, <-ends, "at %s", at)
	}
	require.Less(t, time.Since(start), 5*time.Second, "nothing was open, at %s", at)
	if who == "acceptor" {
		done() // there is no node left to connect to
	}
	if r := <-connected; r.err == nil {
		select {
		case <-r.e.Done():
		case <-time.After(patience + time.Second): // OutageLimit applies if the acceptor left before it had a rail for its goodbye
			require.Fail(t, "the endpoint outlives its node or its peer", "at %s", at)
		}
	}
	for _, p := range leaving {
		require.Empty(t, p.all())
	}
}

// If the acceptor shuts down during the first handshake, the dialer learns of it and does not wait for its OutageLimit.
func TestDialerLearnsOfAShutdownDuringItsHandshake(t *testing.T) {
	t.Parallel()
	told := 0
	for at := 10 * time.Millisecond; at < 800*time.Millisecond; at += 20 * time.Millisecond {
		virtually(t, func(t *testing.T) {
			a, b, _ := virtualNodes(t, 40*time.Millisecond)
			ctx, done := context.WithCancel(t.Context())
			defer done()
			connected := make(chan error, 1)
			go func() {
				e, err := a.Connect(FailFast(ctx), b.Address()) // or it would wait for the next process
				if err == nil {
					<-e.Done()
					err = e.Err()
				}
				connected <- err
			}()
			pass(at)
			met := b.server.Stats().Started >= 2 // the first connection only identifies the node, and the second is a rail's
			start := time.Now()
			_, err := b.timeShutdown(t, 10*time.Second)
			require.NoError(t, err)
			if !met {
				done() // there is no node left to connect to
				require.Error(t, <-connected)
				return
			}
			told++
			require.Error(t, <-connected, "at %s", at)
			require.True(t, a.absentPeer(b.Address()).SaidGoodbye(b.Incarnation()), "at %s", at)
			require.Less(t, time.Since(start), 2*time.Second, "at %s", at)
		})
	}
	require.Greater(t, told, 10)
}

func TestConnectKeepsItsDeadlineBesideANodeThatLeaves(t *testing.T) {
	t.Parallel()
	const limit = 12 * time.Millisecond
	for at := time.Duration(0); at < limit; at += 500 * time.Microsecond {
		virtually(t, func(t *testing.T) {
			a, b, _ := virtualNodes(t, time.Millisecond)
			left := make(chan error, 1)
			time.AfterFunc(at, func() { left <- b.Shutdown(t.Context()) })
			ctx, done := context.WithTimeout(t.Context(), limit)
			defer done()
			began := time.Now()
			_, err := a.Connect(ctx, b.Address())
			require.LessOrEqual(t, time.Since(began), limit, "at %s: %v", at, err)
			require.NoError(t, <-left)
		})
	}
}

func TestWaitingCallersShareTheirChecksOfALeavingNode(t *testing.T) {
	t.Parallel()
	virtually(t, func(t *testing.T) {
		a, b, _ := virtualNodes(t, time.Millisecond)
		e, err := a.Connect(t.Context(), b.Address())
		require.NoError(t, err)
		pass(time.Second)
		b.phase.Enter(shutdown.Draining)
		b.peer(a.Address()).depart(rma.ErrShutdown, nil)
		<-e.Done()
		const callers = 1000
		ctx, done := context.WithTimeout(t.Context(), 5*time.Second)
		defer done()
		before, results := b.server.Stats().Started, make(chan error, callers)
		for range callers {
			go func() {
				_, err := a.Connect(ctx, b.Address())
				results <- err
			}()
			pass(3 * time.Millisecond)
		}
		for range callers {
			require.ErrorIs(t, <-results, errStillLeaving)
		}
		require.Less(t, b.server.Stats().Started-before, uint64(callers), "each would dial eight times")
	})
}

// Shutdown finishes the open work first, even if a rail fails meanwhile.
func TestShutdownFinishesOpenWork(t *testing.T) {
	for name, trouble := range map[string]func(bd *bed){
		"calm":                  func(*bed) {},
		"a rail reset":          func(bd *bed) { bd.cables[0].Reset() },
		"a rail cut":            func(bd *bed) { bd.cables[1].Cut() },
		"a rail silent":         func(bd *bed) { bd.cables[1].BlackHole(bothWays) },
		"a rail silent one way": func(bd *bed) { bd.cables[0].BlackHole(back) },
		"all reset": func(bd *bed) {
			for _, c := range bd.cables {
				c.Reset()
			}
		},
		"all cut for a second": func(bd *bed) {
			for _, c := range bd.cables {
				c.Cut()
			}
			time.AfterFunc(time.Second, bd.heal)
		},
		"all silent for a second": func(bd *bed) {
			for _, c := range bd.cables {
				c.BlackHole(bothWays)
			}
			time.AfterFunc(time.Second, bd.heal)
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				bd := virtualBed(t, bedSpec{})
				for _, c := range bd.cables {
					c.Slow(bothWays, 4<<20)
				}
				mine, theirs := newChores(t, bd.a), newChores(t, bd.b)
				mine.add(bd.ab, bd.b, 5)
				theirs.add(bd.back(), bd.a, 5)
				pass(20 * time.Millisecond)
				trouble(bd)
				_, err := bd.a.timeShutdown(t, 30*time.Second)
				require.NoError(t, err)
				mine.requireSuccess()
				require.Eventually(t, func() bool { return bd.b.peer(bd.a.Address()) == nil }, time.Minute, time.Millisecond)
				theirs.outcomes()
				bd.a.requirePairedRailEvents(t)
				bd.b.requirePairedRailEvents(t)
			})
		})
	}
}

// Shutdown waits for a silent peer that is owed something until its context or the session ends.
func TestShutdownGivesUpOnASilentPeer(t *testing.T) {
	for _, limit := range []time.Duration{time.Second, 4 * time.Second, time.Hour} {
		for name, fault := range map[string]func(cable){
			"cut": cable.Cut, "silent": func(c cable) { c.BlackHole(bothWays) },
			"deaf": func(c cable) { c.BlackHole(forth) }, "dumb": func(c cable) { c.BlackHole(back) },
		} {
			t.Run(fmt.Sprint(name, " ", limit), func(t *testing.T) {
				virtually(t, func(t *testing.T) {
					bd := virtualBed(t, bedSpec{})
					bd.b.drain = time.Second
					open := newChores(t, bd.a)
					open.add(bd.ab, bd.b, 5)
					for _, cable := range bd.cables {
						fault(cable)
					}
					open.add(bd.ab, bd.b, 5)
					took, err := bd.a.timeShutdown(t, limit)
					require.Error(t, err, "ended: %v", bd.a.downCauses())
					if outage := bd.a.Manager.cfg.OutageLimit; limit > outage {
						require.InDelta(t, outage, took, float64(4*time.Second)) // both ends must first detect the silence
						open.requireFailure(rma.ErrEndpointDown)
						return
					}
					require.InDelta(t, limit, took, float64(goodbyeTimeout))
					open.requireFailure(rma.ErrShutdown)
				})
			})
		}
	}
}

// Shutdown does not wait for idle rails that have fallen silent, or for a generation that cannot be settled.
func TestShutdownOfAnIdleNodeIgnoresASilentPeer(t *testing.T) {
	for name, fault := range map[string]func(cable){"cut": cable.Cut, "silent": func(c cable) { c.BlackHole(bothWays) }} {
		for _, since := range []time.Duration{0, time.Second, 10 * time.Second} {
			t.Run(fmt.Sprint(name, " since ", since), func(t *testing.T) {
				virtually(t, func(t *testing.T) {
					bd := virtualBed(t, bedSpec{})
					bd.b.drain = time.Second
					for _, c := range bd.cables {
						fault(c)
					}
					pass(since)
					took, _ := bd.a.timeShutdown(t, 8*time.Second)
					require.LessOrEqual(t, took, 3*time.Second)
				})
			})
		}
	}
}

func TestConcurrentShutdownsShareOneResult(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{})
		bd.b.drain = time.Second
		open := newChores(t, bd.a)
		open.add(bd.ab, bd.b, 3)
		for _, c := range bd.cables {
			c.BlackHole(bothWays)
		}
		start := time.Now()
		first := make(chan error, 1)
		go func() {
			_, err := bd.a.timeShutdown(t, 20*time.Second)
			first <- err
		}()
		pass(time.Millisecond)
		took, err := bd.a.timeShutdown(t, time.Second)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, time.Second, took)
		err = <-first
		require.Error(t, err)
		require.Greater(t, time.Since(start), 2*time.Second)
		_, again := bd.a.timeShutdown(t, time.Second)
		require.Equal(t, err, again, "all callers get the one outcome")
		open.requireFailure(rma.ErrShutdown)
	})
}

// Both nodes shut down, together or shortly after each other, with work open in both directions. Both finish promptly.
func TestShutdownWhilePeerShutsDown(t *testing.T) {
	for _, later := range []time.Duration{0, time.Microsecond, time.Millisecond, 3 * time.Millisecond, 30 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(later.String(), func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				bd := virtualBed(t, bedSpec{})
				for _, c := range bd.cables {
					c.Slow(bothWays, 4<<20)
				}
				mine, theirs := newChores(t, bd.a), newChores(t, bd.b)
				mine.add(bd.ab, bd.b, 5)
				theirs.add(bd.back(), bd.a, 5)
				start := time.Now()
				ends := make(chan error, 2)
				go func() {
					_, err := bd.a.timeShutdown(t, 20*time.Second)
					ends <- err
				}()
				time.Sleep(later)
				_, err := bd.b.timeShutdown(t, 20*time.Second)
				require.NoError(t, err)
				require.NoError(t, <-ends)
				require.Less(t, time.Since(start), 5*time.Second)
				mine.outcomes()
				theirs.outcomes()
				require.Len(t, bd.a.downCauses(), 1)
				require.Len(t, bd.b.downCauses(), 1)
			})
		})
	}
}

// An operation that is still in the endpoint actor's mailbox counts as accepted. Shutdown waits for it, and refuses new ones.
func TestShutdownWaitsForOperationsInTheActorsMailbox(t *testing.T) {
	virtually(t, func(t *testing.T) {
		hold, held := make(chan struct{}), false
		bd := virtualBed(t, bedSpec{a: func(c *Config) {
			inEndpoints(c, func(p *actor.Props) *actor.Props {
				return p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
					return func(ctx actor.ReceiverContext, env *actor.MessageEnvelope) {
						if _, is := env.Message.(*startOp); is && !held {
							held = true
							<-hold
						}
						next(ctx, env)
					}
				}))
			})
		}})
		region := bd.b.register(t, 3, rma.RemoteWrite)
		first := make(chan *rma.Op)
		go func() { first <- bd.ab.StartPut(region.Key(), 0, []byte{1}, rma.Fence()) }()
		pass(time.Millisecond)
		second := bd.ab.StartPut(region.Key(), 1, []byte{2}, rma.Fence())
		left := make(chan error)
		go func() {
			_, err := bd.a.timeShutdown(t, time.Minute)
			left <- err
		}()
		pass(time.Second)
		require.ErrorIs(t, bd.ab.StartPut(region.Key(), 2, []byte{3}).Err(), rma.ErrShutdown)
		close(hold)
		require.NoError(t, (<-first).Wait(context.Background()))
		require.NoError(t, second.Wait(context.Background()))
		require.NoError(t, <-left)
		require.Equal(t, []byte{1, 2, 0}, region.Bytes())
	})
}

func TestShutdownLeavesNoPutOfABusyWriterUnknown(t *testing.T) {
	allKinds(t, func(t *testing.T, kind string) {
		bd := newBed(t, kind, bedSpec{rails: 2, both: func(c *Config) { c.Health = patientHealth }})
		const writers = 8
		size := 256 << 10 / scale
		region := bd.b.register(t, writers*size, rma.RemoteWrite)
		landed, results := make([]byte, writers), make(chan error, writers)
		var started sync.WaitGroup
		for i := range writers {
			started.Add(1)
			go func() {
				begun := sync.OnceFunc(started.Done)
				defer begun()
				for round := byte(1); ; round++ {
					if err := bd.ab.Put(t.Context(), region.Key(), uint64(i*size), bytes.Repeat([]byte{round}, size)); err != nil {
						results <- err
						return
					}
					landed[i] = round
					begun()
				}
			}()
		}
		started.Wait()
		require.NoError(t, bd.b.Shutdown(t.Context()))
		for range writers {
			require.NotErrorIs(t, <-results, rma.ErrOutcomeUnknown)
		}
		for i, round := range landed {
			part := region.Bytes()[i*size:][:size]
			require.Equal(t, size, bytes.Count(part, []byte{round})+bytes.Count(part, []byte{round + 1}), "only the canceled put is partial")
		}
	})
}
