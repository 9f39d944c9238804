package actors

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/rma"
)

// fillAll takes all of the window between two nodes, by way of many actors that process nothing until they are let.
func fillAll(t testing.TB, from, to testNode) (letGo func()) {
	t.Helper()
	var gates []*gate
	for size := 1 << 10; ; {
		name := fmt.Sprint("slow", len(gates))
		gates = append(gates, to.gate(t, name))
		for sent := range 3 {
			ctx, done := context.WithTimeout(context.Background(), 50*time.Millisecond)
			err := from.Send(ctx, to.at(name), wrapperspb.Bytes(make([]byte, size)))
			done()
			switch {
			case err == nil:
				continue
			case sent > 0: // the actor has its share, and the next may still be sent something
				continue
			case size == 0:
				require.ErrorIs(t, err, rma.ErrWindowFull)
				return func() {
					for _, g := range gates {
						g.letGo()
					}
				}
			}
			size = 0
		}
		require.Less(t, len(gates), 1000, "the window is never full")
	}
}

// An actor whose request reaches no target is answered once there is credit, although the goroutine that answers cannot wait. The answers
// that are queued are bounded, and further ones are reported.
func TestAnswersWaitForRoom(t *testing.T) { virtually(t, testAnswersWaitForRoom) }

func testAnswersWaitForRoom(t *testing.T) {
	const budget = 64 << 10
	a, b := node(t, narrow), node(t, narrow, func(c *Config) { c.MaxOverflow, c.ControlActors = budget, []string{"slow*"} })
	connected(t, a, b)
	connected(t, b, a)
	letGo := fillAll(t, b, a) // as control actors, they take the reserve too
	var untold atomic.Int64
	b.sys.EventStream.Subscribe(func(event any) {
		if m, ok := event.(*MessageUndelivered); ok && errors.Is(m.Cause, ErrOverflow) {
			untold.Add(1)
		}
	})
	var asked, answered atomic.Int64
	asker := a.sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.DeadLetterResponse); ok {
			answered.Add(1)
		}
	}))
	ask := func() {
		asked.Add(1)
		a.sys.Root.RequestWithCustomSender(b.at("nobody"), wrapperspb.Bool(true), asker)
	}
	settled(t, "an answer waits", func() bool {
		ask()
		return b.Overflow() > 0
	})
	for i := 0; untold.Load() == 0; i++ {
		ask()
		require.Less(t, i, 10_000, "nothing bounds them")
	}
	require.InDelta(t, budget-512, b.Overflow(), 512)
	require.ErrorIs(t, a.sys.Root.RequestFuture(b.at("nobody"), wrapperspb.Bool(true), patience).Wait(), actor.ErrDeadLetter,
		"an answer to a future needs no credit")
	letGo()
	settled(t, "each is answered or reported", func() bool { return b.Overflow() == 0 && answered.Load()+untold.Load() == asked.Load() })
}
