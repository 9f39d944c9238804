package group_test

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/group"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// With this rate on each of two rails, one get of bulk bytes takes about two seconds.
const rate, bulk = 1 << 20, poolLimit

func TestEachRefArrivesAsOnePart(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		g := w.live(0, 1, 2)
		for i, sizes := range [][]int{{}, {1}, {3, 0, 4096}, {16 << 10}, {16<<10 + 1}, {70_001, 0, 1, 500_000}} {
			var refs []rma.Ref
			for _, size := range sizes {
				refs = append(refs, must(w.data(byte(i), size+1).Slice(1, size)))
			}
			require.NoError(t, g.Broadcast(t.Context(), []byte{byte(i)}, refs...))
			require.Len(t, w.versions, 3)
			for range 3 {
				v := <-w.versions
				require.EqualValues(t, i+1, v.Number)
				require.Len(t, v.Data, len(sizes))
				for j, size := range sizes {
					require.Len(t, v.Data[j], size)
				}
			}
		}
	})
}

func TestMembersOnOneNodeShareACopy(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(1, 1)
		must(g.Add(w.Address(1, 1)))
		require.NoError(t, g.Wait(t.Context(), 3))
		require.NoError(t, w.broadcast(g, 1, poolLimit))
		first := <-w.versions
		for range 2 {
			require.Same(t, &first.Data[0][0], &(<-w.versions).Data[0][0])
		}
	})
}

func TestAFullPoolFailsOnlyItsMember(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		g := w.live(1, 2, 3)
		require.NoError(t, w.broadcast(g, 1, 10))
		hog := must(w.pool(1).Lease(t.Context(), poolLimit, rma.RemoteRead))
		var failed group.Errors
		require.Less(t, timed(func() { require.ErrorAs(t, w.broadcast(g, 2, 600_000), &failed) }), 2*time.Second)
		require.Len(t, failed, 1)
		require.ErrorIs(t, failed[0], rma.ErrLimit)
		require.ErrorContains(t, failed[0], "no room for 600000 bytes")
		require.Equal(t, []byte{1, 2, 2}, w.fills(g))

		require.NoError(t, hog.Release())
		require.ErrorIs(t, w.broadcast(g, 3, poolLimit+1), rma.ErrLimit)
		require.NoError(t, w.broadcast(g, 4, 600_000))
	})
}

func TestKeepHoldsAnOldVersion(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(1)
		require.NoError(t, w.broadcast(g, 1, 1<<20))
		first := <-w.versions
		release := must(first.Keep())
		for fill := range byte(5) {
			require.NoError(t, w.broadcast(g, 2+fill, 1<<20))
		}
		require.Equal(t, 1<<20, bytes.Count(first.Data[0], []byte{1}))
		release()
		release()
		time.Sleep(time.Second)
		require.Equal(t, 1<<20, w.pool(1).Stats().Used)
		_, err := first.Keep()
		require.ErrorIs(t, err, actors.ErrReleased)
	})
}

func TestTheSenderReusesItsMemoryAfterACancel(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.limit(3, rate)
		g, memory := w.live(1, 2), bytes.Repeat([]byte{1}, bulk)
		ref := w.Node(0).Ref(must(w.Node(0).Register(memory, rma.RemoteRead)))
		err := g.Broadcast(w.within(0), []byte{1}, ref)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.ErrorIs(t, g.Broadcast(w.within(time.Second), []byte{1}, ref), rma.ErrOutcomeUnknown)
		clear(memory)
		require.Equal(t, []byte{0, 0}, w.fills(g))
		time.Sleep(5 * time.Second)
		require.Equal(t, []byte{1, 1}, w.fills(g))
	})
}

func TestTheOthersBypassAMember(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, fault := range map[string]func(w *world, g *group.Group, node int){
		"slow":     func(w *world, _ *group.Group, node int) { w.Limit(node, rate/10, rate/10) },
		"stuck":    func(w *world, g *group.Group, node int) { w.tell(g, node-1, doSleep) },
		"killed":   func(w *world, _ *group.Group, node int) { w.Kill(node) },
		"cut off":  func(w *world, _ *group.Group, node int) { w.Partition(node) },
		"isolated": func(w *world, _ *group.Group, node int) { w.Separate(node, 1+node%3); w.Separate(node, 1+(node+1)%3) },
	} {
		t.Run(name, func(t *testing.T) {
			for node := 1; node <= 2; node++ {
				inWorld(t, 4, func(t *testing.T, w *world) {
					w.limit(4, rate)
					g := w.live(1, 2, 3)
					fault(w, g, node)
					began := time.Now()
					err := w.broadcast(g, 1, bulk)
					if name == "killed" || name == "cut off" {
						require.ErrorIs(t, err, group.ErrSilent)
						require.Less(t, time.Since(began), outageLimit/2)
					} else {
						require.NoError(t, err)
					}
					require.GreaterOrEqual(t, len(w.versions), 2)
					for range len(w.versions) {
						if v := <-w.versions; v.rank != node-1 {
							require.Less(t, v.at.Sub(began), 6*time.Second)
						}
					}
				})
			}
		})
	}
}

func TestAQuorumDoesNotWaitForASilentSource(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.limit(4, 10*rate)
		g := w.live(1, 2, 3)
		w.Partition(1)
		for fill := range byte(3) {
			require.NoError(t, g.BroadcastQuorum(w.within(2*time.Second), 2, []byte{fill}, w.data(fill, 256<<10)))
		}
	})
}

func TestMembersThatCannotReachEachOtherFetchFromTheSender(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		w.separateMembers(5)
		g := w.live(1, 2, 3, 4)
		require.Less(t, timed(func() { require.NoError(t, w.broadcast(g, 1, 1<<20)) }), 4*time.Second)
	})
}

func TestTheSenderSendsTheDataAboutOnce(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		w.limit(5, rate)
		g := w.live(1, 2, 3, 4)
		for node := 1; node < 5; node++ {
			w.Cut(node, 0) // the members have yet to meet, and this is the address in their PIDs
		}
		time.Sleep(time.Second)
		require.NoError(t, w.broadcast(g, 1, bulk))
		require.InDelta(t, 1.15*bulk, w.sentByOwner(5), 0.15*bulk)
	})
}

func TestALoneMemberFillsASlowLongPath(t *testing.T) {
	inWideWorld(t, 2, 50*time.Millisecond, func(t *testing.T, w *world) {
		w.Limit(0, 1_250_000, 1_250_000)
		g := w.live(1)
		took := timed(func() { require.NoError(t, w.broadcast(g, 1, 4<<20)) })
		require.Less(t, took, 2300*time.Millisecond, "with one piece at a time, it takes 2.4 s")
	})
}

// The slowest call of a single run takes 0.9 to 2.1 s, so the median counts.
func TestABroadcastOverASlowLinkLetsTheOwnersCallsPass(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var slowest [5]time.Duration
	for run := range slowest {
		inWorld(t, 4, func(t *testing.T, w *world) {
			w.Limit(0, 125_000, 125_000)
			g := w.live(1, 2, 3)
			done := make(chan error, 1)
			go func() { done <- w.broadcast(g, 1, 1<<20) }()
			for len(done) == 0 {
				time.Sleep(100 * time.Millisecond)
				slowest[run] = max(slowest[run], timed(func() { must(group.AskAll[[]byte](w.within(time.Minute), g, which)) }))
			}
			require.NoError(t, <-done)
		})
	}
	slices.Sort(slowest[:])
	require.Less(t, slowest[len(slowest)/2], 2*time.Second, "the whole version takes over 4 s")
}

// sentByOwner returns the bytes that node 0 has sent to the other nodes.
func (w *world) sentByOwner(nodes int) (sent uint64) {
	for node := 1; node < nodes; node++ {
		for _, rail := range must(w.Node(0).Connect(w.t.Context(), w.Address(node, 0))).Rails() {
			sent += rail.BytesOut
		}
	}
	return sent
}

// Twenty members form two teams, and the second never reads from the owner unless it has to.
func TestASecondTeamLeavesTheOwnerAlone(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const nodes, rate = 21, 20 * rate // one get takes 100 ms
	for name, fault := range map[string]func(*world){
		"the owner pauses":     func(w *world) { w.Partition(0); time.AfterFunc(2*time.Second, w.Heal) },
		"the owner slows down": func(w *world) { w.Limit(0, rate/8, rate/8) },
		"two relays freeze":    func(w *world) { w.Partition(1); w.Partition(3); time.AfterFunc(10*time.Second, w.Heal) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, nodes, func(t *testing.T, w *world) {
				w.limit(nodes, rate)
				g := w.live(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20)
				time.AfterFunc(30*time.Millisecond, func() { fault(w) })
				took := timed(func() { require.NoError(t, g.BroadcastQuorum(w.within(time.Minute), 18, []byte{1}, w.data(1, bulk))) })
				t.Log(took, float64(w.sentByOwner(nodes))/bulk)
				require.Less(t, took, 5*time.Second)
				require.Less(t, float64(w.sentByOwner(nodes)), 3.0*bulk, "the sessions' probes count too")
			})
		})
	}
}

// The third and the fourth member relay no piece of so small a version.
func TestASmallVersionDoesNotWaitForPeersBehindAFirewall(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		w.separateMembers(5)
		g := w.live(1, 2, 3, 4)
		require.Less(t, timed(func() { require.NoError(t, w.broadcast(g, 1, 20_000)) }), 50*time.Millisecond)
	})
}

func TestAMemberThatWasCutOffSkipsTheVersionsThatItMissed(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.limit(3, 10*rate)
		g := w.live(1, 2)
		w.Partition(2)
		for fill := range byte(4) {
			require.NoError(t, g.BroadcastQuorum(w.within(time.Minute), 1, []byte{fill}, w.data(fill, 1<<20)))
			require.Zero(t, (<-w.versions).rank)
			time.Sleep(500 * time.Millisecond)
		}
		w.Heal()
		time.Sleep(outageLimit)
		require.Len(t, w.versions, 1)
		require.EqualValues(t, 4, (<-w.versions).Number)
	})
}

func TestMembersThatJoinTogetherPassTheVersionOn(t *testing.T) {
	const nodes, size = 7, 1 << 20
	inWorld(t, nodes, func(t *testing.T, w *world) {
		w.limit(nodes, 10*rate)
		g := w.live(0)
		require.NoError(t, w.broadcast(g, 1, size))
		for node := 1; node < nodes; node++ {
			must(g.Add(w.Address(node, 0)))
		}
		require.NoError(t, g.Wait(w.within(time.Minute), nodes))
		require.Equal(t, bytes.Repeat([]byte{1}, nodes), w.fills(g))
		readers := 0
		for node := 1; node < nodes; node++ {
			if w.sentByOwner(node+1)-w.sentByOwner(node) > size/2 {
				readers++
			}
		}
		require.LessOrEqual(t, readers, 2, "the first two fetch from the owner")
	})
}

// Each of the late members reaches those that were added before it, but none of the first four.
func TestLateMembersDoNotWaitForSourcesBehindAFirewall(t *testing.T) {
	inWorld(t, 9, func(t *testing.T, w *world) {
		w.limit(9, 12*rate)
		for pair := range 16 {
			w.Separate(1+pair/4, 5+pair%4)
		}
		g := w.live(1, 2, 3, 4)
		require.NoError(t, w.broadcast(g, 1, 1<<20))
		for node := 5; node <= 8; node++ {
			must(g.Add(w.Address(node, 0)))
		}
		require.NoError(t, g.Wait(w.within(2500*time.Millisecond), 8))
	})
}

func TestTheFirstBroadcastWaitsForDistantMembersToConnect(t *testing.T) {
	const size = 256 << 10
	inWideWorld(t, 5, 20*time.Millisecond, func(t *testing.T, w *world) {
		w.limit(5, 50*rate)
		require.NoError(t, w.broadcast(w.live(1, 2, 3, 4), 1, size))
		require.Less(t, float64(w.sentByOwner(5)), 2.0*size)
	})
}

// separateMembers leaves each node only its links to node 0.
func (w *world) separateMembers(nodes int) {
	for a := 1; a < nodes; a++ {
		for b := 1; b < a; b++ {
			w.Separate(a, b)
		}
	}
}

// Such a version has one piece, so no other source shows that its relay is late.
func TestATroubledRelayDelaysOnlyOneSmallVersion(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"full pool": func(w *world) { must(w.pool(1).Lease(w.t.Context(), poolLimit-w.pool(1).Stats().Used, rma.RemoteRead)) },
		"cut off":   func(w *world) { w.Partition(1) },
		"crawling":  func(w *world) { w.Limit(1, rate/16, rate/16) },
		"firewall":  func(w *world) { w.separateMembers(5) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 5, func(t *testing.T, w *world) {
				g := w.live(1, 2, 3, 4)
				require.NoError(t, w.broadcast(g, 0, 20_000))
				fault(w)
				for fill := range byte(4) {
					took := timed(func() {
						require.NoError(t, g.BroadcastQuorum(w.within(2*time.Second), 3, []byte{fill}, w.data(fill, 20_000)))
					})
					if fill > 0 {
						require.Less(t, took, 50*time.Millisecond)
					}
					time.Sleep(2 * time.Second)
				}
			})
		})
	}
}

func TestAttemptsToConnectDoNotPileUpBehindAFirewall(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		w.separateMembers(5)
		g := w.live(1, 2, 3, 4)
		series := func(versions int) (goroutines int) {
			for range versions {
				require.NoError(t, w.broadcast(g, 1, 128<<10))
			}
			return runtime.NumGoroutine()
		}
		before := series(5)
		require.Less(t, series(40), before+200)
	})
}

func TestOffersDoNotOutweighASmallVersion(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const nodes, size = 17, 20_000
	inWorld(t, nodes, func(t *testing.T, w *world) {
		g := w.live(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16)
		before := w.sentByOwner(nodes)
		require.NoError(t, w.broadcast(g, 1, size))
		require.Less(t, float64(w.sentByOwner(nodes)-before), 2.0*size)
	})
}

func TestBroadcastLeavesRoomForAClient(t *testing.T) {
	inLimitedWorld(t, 9, 200*time.Microsecond, 6, func(t *testing.T, w *world) {
		g := w.live(1, 2, 3, 4, 5, 6, 7)
		require.NoError(t, w.broadcast(g, 1, 1<<20))
		require.Len(t, w.versions, 7)
		for member := 1; member <= 7; member++ {
			_, err := w.Node(8).Connect(w.within(time.Second), w.Node(member).Address())
			require.NoError(t, err, "member %d", member)
		}
	})
}
