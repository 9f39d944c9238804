package rail

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/supervision"
	"railyard/wire"
)

// busy blocks an actor at its first Probe until the gate opens. Messages queue up meanwhile, and system messages overtake the others.
func busy(gate <-chan struct{}) func(*actor.Props) *actor.Props {
	return func(p *actor.Props) *actor.Props {
		return p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(c actor.ReceiverContext, m *actor.MessageEnvelope) {
				if _, probe := m.Message.(*Probe); probe {
					<-gate
				}
				next(c, m)
			}
		}))
	}
}

// A generation that carried traffic has one RailUp and one RailDown, even if its failure overtakes transportAttached.
func TestFailureOvertakingAttachReportsUpAndDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		fx := newFixture(t, func(c *Config) { c.RailProps = busy(gate) })
		defer fx.close()
		fx.kind.set(func(context.Context) (Conn, error) {
			time.Sleep(10 * ms)
			return fx.kind.connect(), nil
		})
		fx.send(&Connect{})
		go fx.system.Root.Send(fx.rail, &Probe{})
		time.Sleep(20 * ms)
		require.Equal(t, []string{"join 1", "attach 1"}, fx.joiner.read(), "the session has it")
		require.Empty(t, fx.published(), "the rail has not noted it")
		fx.kind.newest().breakWith(errCable)
		synctest.Wait()
		close(gate)
		synctest.Wait()
		require.Len(t, fx.events, 2)
		up, down := <-fx.events, <-fx.events
		assert.Equal(t, RailUp, up.Kind)
		assert.Equal(t, wire.Generation(1), up.Generation)
		assert.Equal(t, RailDown, down.Kind)
		assert.Equal(t, wire.Generation(1), down.Generation)
		assert.Equal(t, supervision.Transient, down.Class)
		require.ErrorIs(t, down.Cause, errCable)
		require.Len(t, fx.broke(), 1)
		assert.True(t, fx.broke()[0].Carried)
		fx.sleep(time.Second)
		fx.endProbation()
		assert.Equal(t, []string{"RailRejoined", "RailUp"}, fx.published())
		assert.Equal(t, []string{"Joined", "Broke", "Joined"}, fx.parentMessages())
		require.Len(t, fx.supervised(), 1)
	})
}

// A failed dial is supervised and reported to the parent, but the rail was never up, so there is no RailDown.
func TestFailedDialPublishesNoRailDown(t *testing.T) {
	runFixture(t, nil, func(t *testing.T, fx *fixture) {
		fx.kind.set(refused)
		fx.send(&Connect{})
		fx.sleep(time.Second)
		require.NotEmpty(t, fx.broke())
		require.Len(t, fx.supervised(), len(fx.broke()))
		for _, b := range fx.broke() {
			require.False(t, b.Carried)
		}
		require.Empty(t, fx.published())
	})
}

// slowAttach is a Joiner whose Attach returns only when the gate opens.
type slowAttach struct {
	Joiner
	gate <-chan struct{}
}

func (j slowAttach) Attach(id wire.RailID, g wire.Generation, t *actor.PID, c Conn) {
	j.Joiner.Attach(id, g, t, c)
	<-j.gate
}

// The session uses a connection from Attach on, so its loss is a failover even if its goroutines never started.
func TestRailRetiredWhileAttachingReportsItsLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		fx := newFixture(t, func(c *Config) { c.Joiner = slowAttach{c.Joiner, gate} })
		defer fx.close()
		fx.kind.set(func(context.Context) (Conn, error) {
			time.Sleep(10 * ms) // so that the dial's goroutine runs Attach, and the rail's stays free
			return fx.kind.connect(), nil
		})
		fx.send(&Connect{})
		fx.sleep(20 * ms)
		require.Equal(t, []string{"join 1", "attach 1"}, fx.joiner.read())
		fx.send(&Retire{Generation: 1, Cause: errCable})
		close(gate)
		synctest.Wait()
		require.Equal(t, []string{"RailUp", "RailDown"}, fx.published())
		require.True(t, fx.broke()[0].Carried)
	})
}
