package callbacks

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rail"
)

func inWorld(t *testing.T, p *place, test func(*testing.T, *world)) {
	bubble.Test(t, func(t *testing.T) { test(t, newWorld(t, p)) })
}

func (w *world) warnings(snippet string) int { return w.log.FilterMessageSnippet(snippet).Len() }

func TestSlowSetupIsLoggedOnce(t *testing.T) {
	var takes time.Duration
	slow := func(*world, *actorstest.Node) { time.Sleep(takes) }
	inWorld(t, &place{setUp: slow}, func(t *testing.T, w *world) {
		takes = 29 * time.Second
		w.Restart(host)
		time.Sleep(time.Minute)
		require.Zero(t, w.warnings("Config.Setup has not returned"))
		takes = 5 * time.Minute
		w.Restart(host)
		require.Equal(t, 1, w.warnings("Config.Setup has not returned"))
	})
}

func TestShutdownWarnsOnlyOfCallsThatAreAwaited(t *testing.T) {
	busy := victim(func(*world) *actor.Props {
		return actor.PropsFromFunc(func(c actor.Context) {
			if c.Sender() != nil {
				time.Sleep(time.Minute)
			}
		})
	})
	for patience, want := range map[time.Duration]int{time.Second: 0, time.Hour: 1} {
		inWorld(t, &place{setUp: busy}, func(t *testing.T, w *world) {
			ctx := w.within(patience)
			go func() { _, _ = w.Node(client).Ask(ctx, w.host().PID("victim"), hello) }()
			time.Sleep(2 * time.Second)
			require.NoError(t, w.host().Shutdown(w.patient()))
			require.Equal(t, want, w.warnings("cut off calls"), "the caller waits for %v", patience)
		})
	}
}

func TestProxyIsWarnedOfOnlyIfItsOwnTimeoutEndsTheCall(t *testing.T) {
	for own, want := range map[time.Duration]int{time.Hour: 0, time.Second: 1} {
		proxy := victim(func(w *world) *actor.Props {
			return actor.PropsFromFunc(func(c actor.Context) {
				if c.Sender() == nil {
					return
				}
				request, cancelRequest := actors.Context(c)
				defer cancelRequest()
				ctx, cancel := context.WithTimeout(request, own)
				defer cancel()
				_, _ = w.host().Ask(ctx, w.Node(bystander).PID("mute"), hello)
			})
		})
		inWorld(t, &place{setUp: proxy}, func(t *testing.T, w *world) {
			require.NoError(t, errorOf(w.Node(bystander).System.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), "mute")))
			require.ErrorIs(t, askVictim(hello)(w), context.DeadlineExceeded)
			time.Sleep(time.Second)
			require.Equal(t, want, w.warnings("inside Receive"), "the proxy's own timeout is %v", own)
		})
	}
}

// startOnLoopback starts a node with real sockets, and an actor "echo".
func startOnLoopback(t *testing.T, system *actor.ActorSystem, cfg actors.Config) (*actors.Node, *observer.ObservedLogs) {
	core, log := observer.New(zap.WarnLevel)
	cfg.Logger = zap.New(core)
	if cfg.Rails == nil {
		cfg.Rails = []rail.Binding{rail.TCP("127.0.0.1:0")}
	}
	n, err := actors.Start(system, cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = n.Shutdown(ctx) // its peer may have ended first
	})
	require.NoError(t, errorOf(system.Root.SpawnNamed(actor.PropsFromFunc(echo), "echo")))
	return n, log
}

func TestStoppedRouterFromBeforeStartIsNoMistake(t *testing.T) {
	system := actors.NewSystem()
	pool := system.Root.Spawn(router.NewRoundRobinPool(2, actor.WithFunc(echo)))
	n, log := startOnLoopback(t, system, actors.Config{})
	require.NoError(t, system.Root.StopFuture(pool).Wait())
	system.Root.Send(actor.NewPID(pool.Address, pool.Id), hello)
	system.Root.Send(actor.NewPID(pool.Address, "of-another-process"), hello)
	require.NoError(t, n.Shutdown(t.Context())) // it writes the log
	lines := log.FilterMessageSnippet("nonhost").All()
	require.Len(t, lines, 1)
	require.Contains(t, fmt.Sprint(lines[0].ContextMap()), "of-another-process")
}
