package actors

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
)

// BenchmarkOverload offers a multiple of its capacity to an actor that computes for about 1 ms, over loopback and with a deadline of
// 200 ms. Both nodes and the callers share the process. Run it with -benchtime 1x.
//
// in-time is the answers as a share of the capacity, which is measured before and after. refused-after counts the refusals at half the
// capacity, from a second after the load has ended.
func BenchmarkOverload(b *testing.B) {
	from, to := node(b), node(b)
	rounds := hashRoundsIn(time.Millisecond)
	spawn := func(limit time.Duration) *actor.PID {
		return to.at(to.sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if request, ok := c.Message().([]byte); ok {
				hashRounds(rounds)
				c.Respond(request)
			}
		}, ShedAfter(limit))).Id)
	}
	for _, load := range []float64{0.5, 2, 10} {
		for _, limit := range []time.Duration{0, 50 * time.Millisecond} {
			b.Run(fmt.Sprintf("load=%v/shed=%v", load, limit), func(b *testing.B) {
				const length = 4 * time.Second
				capacity := closedLoop(b, from.Node, spawn(0))
				pid := spawn(limit)
				during := openLoop(from.Node, pid, load*capacity, length)
				if limit > 0 {
					openLoop(from.Node, pid, capacity/2, time.Second)
					b.ReportMetric(float64(openLoop(from.Node, pid, capacity/2, time.Second).refused.Load()), "refused-after")
				}
				require.NoError(b, to.sys.Root.StopFuture(actor.NewPID(to.sys.Address(), pid.Id)).Wait())
				time.Sleep(time.Second) // for the dead letters of its backlog
				capacity = (capacity + closedLoop(b, from.Node, spawn(0))) / 2
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(capacity, "capacity/s")
				b.ReportMetric(float64(during.answered.Load())/length.Seconds()/capacity, "in-time")
				b.ReportMetric(1000*float64(during.refused.Load())/float64(during.offered), "refused/1000")
			})
		}
	}
}

func hashRounds(rounds int) (sum [sha256.Size]byte) {
	for range rounds {
		sum = sha256.Sum256(sum[:])
	}
	return sum
}

// hashRoundsIn returns how many rounds take that long on an idle CPU.
func hashRoundsIn(d time.Duration) int {
	const sample = 1000
	best := time.Hour
	for range 100 {
		began := time.Now()
		hashRounds(sample)
		best = min(best, time.Since(began))
	}
	return int(sample * d / best)
}

// closedLoop returns the calls per second that an actor answers when it is never idle.
func closedLoop(b *testing.B, from *Node, to *actor.PID) float64 {
	var callers sync.WaitGroup
	var answers atomic.Int64
	began := time.Now()
	for range 8 {
		callers.Go(func() {
			for time.Since(began) < time.Second {
				if _, err := from.Ask(context.Background(), to, []byte{1}); err != nil {
					b.Error(err)
					return
				}
				answers.Add(1)
			}
		})
	}
	callers.Wait()
	return float64(answers.Load()) / time.Since(began).Seconds()
}

// offering counts the calls of an open loop. answered leaves out the answers that came after its end.
type offering struct {
	offered           int
	answered, refused atomic.Int64
}

// openLoop makes calls at random times, whether or not the earlier ones have ended.
func openLoop(from *Node, to *actor.PID, perSecond float64, length time.Duration) *offering {
	var calls sync.WaitGroup
	o, began := new(offering), time.Now()
	for due := time.Duration(0); due < length; due += time.Duration(rand.ExpFloat64() / perSecond * float64(time.Second)) {
		time.Sleep(due - time.Since(began))
		o.offered++
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
			defer cancel()
			switch _, err := from.Ask(ctx, to, []byte{1}); {
			case err == nil && time.Since(began) < length:
				o.answered.Add(1)
			case errors.Is(err, ErrOverloaded):
				o.refused.Add(1)
			}
		})
	}
	calls.Wait()
	return o
}
