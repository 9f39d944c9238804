package endpoint

import (
	"context"
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// soon bounds a call that must not wait for the network. In real time the machine may be busy, so it only rules out the OutageLimit.
func soon() time.Duration {
	if inBubble() {
		return 5 * time.Second
	}
	return patience * 2 / 3
}

// within runs f and fails the test if it takes longer than limit.
func within(t testing.TB, limit time.Duration, what string, f func()) {
	t.Helper()
	begin := time.Now()
	f()
	require.Less(t, time.Since(begin), limit, what)
}

// startStuckPut starts a large put and cuts the cables while it is in flight.
func startStuckPut(bd *bed, cut func(c cable)) (op *rma.Op, region *rma.Region, source []byte) {
	region, source = startStuckWith(bd, cut, func(key rma.Key, source []byte) { op = bd.ab.StartPut(key, 0, source) })
	return op, region, source
}

// startStuckWith is like startStuckPut, but calls begin to start the put.
func startStuckWith(bd *bed, cut func(c cable), begin func(key rma.Key, source []byte)) (region *rma.Region, source []byte) {
	size := 16 << 20 / scale
	region = bd.b.register(bd.t, size, rma.RemoteWrite)
	source = make([]byte, size)
	fill(source, 7)
	fill(region.Bytes(), 1)
	for _, c := range bd.cables {
		c.Slow(forth, size)
	}
	before := bd.back().Stats().BytesIn
	begin(region.Key(), source)
	eventually(bd.t, "the put is under way", func() (bool, any) {
		n := bd.back().Stats().BytesIn - before
		return n > uint64(size/16), n
	})
	for _, c := range bd.cables {
		cut(c)
	}
	return region, source
}

var outages = []struct {
	name string
	cut  func(c cable)
}{
	{"black-holed", func(c cable) { c.BlackHole(bothWays) }},
	{"cut", func(c cable) { c.Cut() }},
}

// If the peer is unreachable, Cancel releases the source buffer at its deadline and reports that the outcome is unknown.
func TestCancelWithoutAnyRailReportsUnknownOutcome(t *testing.T) {
	overKinds(t, func(t *testing.T, kind string) {
		for _, outage := range outages {
			runOver(t, kind, outage.name, func(t *testing.T) {
				bd := newBed(t, kind, bedSpec{})
				op, region, source := startStuckPut(bd, outage.cut)
				ctx, done := context.WithTimeout(context.Background(), 100*time.Millisecond)
				defer done()
				within(t, soon(), "Cancel ends at its deadline", func() {
					require.ErrorIs(t, op.Cancel(ctx), rma.ErrOutcomeUnknown)
				})
				require.True(t, op.Finished())
				require.ErrorIs(t, op.Err(), rma.ErrOutcomeUnknown)
				fill(source, 99) // the application may reuse the source now

				bd.heal()
				bd.allUp()
				ctx, done = context.WithTimeout(context.Background(), patience)
				defer done()
				require.NoError(t, bd.ab.Put(ctx, region.Key(), 0, []byte{1}))
				require.NoError(t, bd.ab.Flush(ctx))
				require.NoError(t, region.Revoke()) // part of the put may land until this returns
				old, blank := 0, 0
				for i := 8; i < len(region.Bytes()); i += 8 {
					switch word := binary.LittleEndian.Uint64(region.Bytes()[i:]) - uint64(i); word {
					case 7:
						old++
					case 1:
						blank++
					default:
						require.FailNow(t, "the source's new bytes were sent", "at %d: %x", i, word)
					}
				}
				require.NotZero(t, old)
				require.NotZero(t, blank)
				bd.nobodyDown()
			})
		}
	}, mainKinds, streamKinds)
}

// A put that no rail has started to send is canceled at once, even if all rails are down.
func TestCancelBeforeTheFirstByteNeedsNoRail(t *testing.T) {
	allKinds(t, func(t *testing.T, kind string) {
		bd := newBed(t, kind, bedSpec{})
		region := bd.b.register(t, 1<<20, rma.RemoteWrite)
		for _, c := range bd.cables {
			c.Cut()
		}
		eventually(t, "all rails are lost", func() (bool, any) {
			bd.ab.mu.Lock()
			defer bd.ab.mu.Unlock()
			return bd.ab.s.Silent(), nil
		})
		op := bd.ab.StartPut(region.Key(), 0, make([]byte, 1<<20))
		within(t, soon(), "Cancel needs no network", func() {
			require.NoError(t, op.Cancel(context.Background()))
		})
		require.ErrorIs(t, op.Err(), rma.ErrCanceled)
	})
}

// A put whose context ends is canceled within Config.CancelWait.
func TestCancelByContextReturnsWithinCancelWait(t *testing.T) {
	allStreams(t, func(t *testing.T, kind string) {
		bd := newBed(t, kind, bedSpec{a: func(c *Config) { c.CancelWait = 50 * time.Millisecond }})
		ctx, end := context.WithCancel(context.Background())
		defer end()
		put := make(chan error, 1)
		startStuckWith(bd, outages[0].cut, func(key rma.Key, source []byte) {
			go func() { put <- bd.ab.Put(ctx, key, 0, source) }()
		})
		within(t, soon(), "Put ends with its context", func() {
			end()
			err := <-put
			require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
			require.ErrorIs(t, err, context.Canceled)
		})
	})
}

// Revoke is local. It does not wait for the peer, and data that is still in the network never lands.
func TestRevokeWithoutAnyRailBlocksLateWrites(t *testing.T) {
	overKinds(t, func(t *testing.T, kind string) {
		for _, outage := range outages {
			runOver(t, kind, outage.name, func(t *testing.T) {
				bd := newBed(t, kind, bedSpec{})
				op, region, source := startStuckPut(bd, outage.cut)
				within(t, soon(), "Revoke is local", func() { require.NoError(t, region.Revoke()) })
				fill(region.Bytes(), 42)
				require.False(t, op.Finished())
				bd.heal()
				ctx, done := context.WithTimeout(context.Background(), patience)
				defer done()
				require.ErrorIs(t, op.Wait(ctx), rma.ErrRevoked)
				fill(source, 99)
				bd.allUp()
				require.NoError(t, bd.ab.Flush(ctx))
				require.Equal(t, -1, firstMismatch(region.Bytes(), 42))
				bd.nobodyDown()
			})
		}
	}, mainKinds, streamKinds)
}
