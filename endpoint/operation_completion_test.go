package endpoint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

// Even while rails break, a put completes only when all its bytes are visible, and writes nothing afterwards.
func TestPutCompletesWhenVisible(t *testing.T) {
	allKinds(t, func(t *testing.T, kind string) {
		rnd := seeded(t)
		bd := newBed(t, kind, bedSpec{rails: 3})
		load := startPuts(t, bd.ab, bd.b, putSpec{workers: 6, seed: rnd.Uint64()})
		tr := &faultInjector{cables: bd.cables, rnd: rnd, at: bd.a}
		tr.run(time.Duration(sized(2, 60)) * time.Second)
		n := load.finish()
		bd.nobodyDown()
		require.Greater(t, n, uint64(sized(3, 20)))
		require.Greater(t, tr.lost(), tr.least, "the trouble broke something")
		t.Logf("%d puts, %d rails down", n, tr.lost())
	})
}

// doneCounter is an actor that counts the Done messages for each operation that it has requested.
type doneCounter struct {
	mu   sync.Mutex
	errs map[uint64][]error
}

func (c *doneCounter) Receive(ctx actor.Context) {
	if d, ok := ctx.Message().(*rma.Done); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.errs[d.ID] = append(c.errs[d.ID], d.Err)
	}
}

func (c *doneCounter) answered() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.errs)
}

// Every operation that an actor requests gets exactly one Done, even if it is canceled or refused, or its rail breaks.
func TestEachOperationCompletesOnce(t *testing.T) {
	allKinds(t, func(t *testing.T, kind string) {
		rnd := seeded(t)
		bd := newBed(t, kind, bedSpec{rails: 2})
		const size = 80 << 10
		count := uint64(800 / scale)
		// Puts go to disjoint ranges and gets use another region, because overlapping operations have no defined order.
		region := bd.b.register(t, int(count)*size, rma.RemoteWrite)
		readable := bd.b.register(t, size, rma.RemoteRead)
		revoked := bd.b.register(t, size, rma.RemoteWrite|rma.RemoteRead)
		require.NoError(t, revoked.Revoke())
		counter := &doneCounter{errs: make(map[uint64][]error)}
		self := bd.a.system.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return counter }))
		ask := func(m any) { bd.a.system.Root.RequestWithCustomSender(bd.ab.PID(), m, self) }

		tr := &faultInjector{cables: bd.cables, rnd: seeded(t), at: bd.a}
		var work sync.WaitGroup
		work.Go(func() { tr.run(1500 * time.Millisecond) })
		source := make([]byte, size)
		for id := uint64(1); id <= count; id++ {
			write, read, at := region.Key(), readable.Key(), (id-1)*size
			if rnd.IntN(10) == 0 {
				write, read, at = revoked.Key(), revoked.Key(), 0
			}
			n := rnd.IntN(size)
			switch rnd.IntN(8) {
			case 0:
				ask(&rma.Get{ID: id, Key: read, Dst: make([]byte, n)})
			case 1:
				ask(&rma.Flush{ID: id})
			case 2:
				ask(&rma.Put{ID: id, Key: write, Offset: at, Data: source[:n], Options: []rma.Option{rma.Fence()}})
			default:
				ask(&rma.Put{ID: id, Key: write, Offset: at, Data: source[:n]})
			}
			if rnd.IntN(4) == 0 {
				ask(&rma.Cancel{ID: 1 + uint64(rnd.IntN(int(id)))})
			}
			if id%uint64(8/scale) == 0 {
				time.Sleep(time.Millisecond)
			}
		}
		work.Wait()
		// Each fence costs a round trip, which is slow on a busy machine, so the time limit applies to a stall and not to the total.
		for seen := counter.answered(); seen < int(count); seen = counter.answered() {
			eventually(t, "another operation is answered", func() (bool, any) {
				return counter.answered() > seen, fmt.Sprint(counter.answered(), bd.a.sizes(), bd.b.sizes())
			})
		}
		require.EqualValues(t, count, counter.answered())
		ctx, done := context.WithTimeout(context.Background(), patience)
		defer done()
		require.NoError(t, bd.ab.Flush(ctx)) // a duplicate Done would have arrived by now
		counter.mu.Lock()
		defer counter.mu.Unlock()
		kinds := map[string]int{}
		for id, errs := range counter.errs {
			require.Len(t, errs, 1, "answers to operation %d", id)
			kinds[outcome(t, errs[0])]++
		}
		t.Logf("outcomes: %v, %d rails down", kinds, len(bd.a.events.of(rail.RailDown)))
		require.NotZero(t, kinds["done"])
		require.NotZero(t, kinds["canceled"])
		require.NotZero(t, kinds["revoked"])
		bd.nobodyDown()
	})
}

func outcome(t testing.TB, err error) string {
	switch {
	case err == nil:
		return "done"
	case errors.Is(err, rma.ErrCanceled):
		return "canceled"
	case errors.Is(err, rma.ErrRevoked):
		return "revoked"
	}
	require.NoError(t, err, "an outcome that nothing here causes")
	return ""
}
