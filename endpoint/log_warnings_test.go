package endpoint

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"go.uber.org/zap/zaptest/observer"

	"railyard/internal/base/loglimit"
	"railyard/rail"
)

// takeWarnings returns the messages of the warnings and errors since the last call.
func takeWarnings(logs *observer.ObservedLogs) (messages []string) {
	for _, line := range logs.TakeAll() {
		if line.Level >= zap.WarnLevel {
			messages = append(messages, line.Message)
		}
	}
	return messages
}

func TestEachFailureIsOneWarning(t *testing.T) {
	virtually(t, func(t *testing.T) {
		logs, observe := observed()
		bd := virtualBed(t, bedSpec{a: observe})
		require.Empty(t, takeWarnings(logs))

		bd.cables[1].Cut()
		pass(10 * time.Second)
		require.Equal(t, []string{"rail failed"}, takeWarnings(logs))
		pass(10 * time.Minute)
		require.Empty(t, logs.TakeAll(), "redials are not logged")

		bd.heal()
		pass(5 * time.Minute)
		bd.cables[1].Cut()
		pass(10 * time.Second)
		require.Equal(t, []string{"rail failed"}, takeWarnings(logs), "it had recovered")

		bd.cables[0].Cut()
		pass(2 * patience)
		require.Equal(t, []string{"rail failed", "session with a peer lost"}, takeWarnings(logs))
	})
}

func TestRedialsAreNotInTheActorSystemsLog(t *testing.T) {
	virtually(t, func(t *testing.T) {
		var text zaptest.Buffer
		bd := virtualBed(t, bedSpec{a: func(c *Config) {
			c.System = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
				return slog.New(slog.NewTextHandler(&text, nil))
			}))
		}})
		bd.cables[1].Cut()
		pass(time.Minute)
		bd.a.leave(t, time.Second)
		pass(time.Minute)
		require.Equal(t, 1, strings.Count(text.String(), "\n"), "only the line about its start:\n%s", &text)
	})
}

func TestShutdownIsNoRailFailure(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		for _, dialerLeaves := range []bool{true, false} {
			logs, observe := observed()
			bd := newBed(t, kind, bedSpec{both: observe})
			first, second := bd.a, bd.b
			if !dialerLeaves {
				first, second = second, first
			}
			first.leave(t, patience)
			second.leave(t, patience)
			require.Empty(t, takeWarnings(logs))
			for _, p := range []*peer{first, second} {
				require.Empty(t, p.events.of(rail.RailDown))
			}
		}
	})
}

func TestNodeLimitsItsLog(t *testing.T) {
	virtually(t, func(t *testing.T) {
		logs, observe := observed()
		bd := virtualBed(t, bedSpec{b: observe})
		const clients = 3 * loglimit.Warnings
		for range clients {
			conn := call(t, bd)
			readChallenge(t, conn)
			_, _ = conn.Write(make([]byte, 4096)) // the node may close the connection first
			awaitClose(t, conn)
		}
		pass(loglimit.Window)
		require.Len(t, closedLines(logs), loglimit.Warnings)
		require.Equal(t, 1, logs.FilterMessage(loglimit.Summary).FilterField(zap.Int("count", clients-loglimit.Warnings)).Len())
	})
}

// A node that shuts down right after Connect interrupts the handshakes of its other rails.
func TestShutdownDuringHandshakesCausesNoWarning(t *testing.T) {
	g := newGround(t, rail.KindTCP, 4)
	logs, observe := observed()
	server := launch(t, g, g.far, observe)
	for range 20 {
		client := launch(t, g, g.near, observe)
		connectTo(t, client, server.Address())
		client.leave(t, patience)
	}
	require.Empty(t, logs.FilterLevelExact(zap.WarnLevel).All())
}
