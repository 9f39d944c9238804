package actors_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/bubble"
	"railyard/rail"
	"railyard/rail/railtest"
)

const payloadMark = "confidential"

type record struct{ Text string }

// loggedPair is a client and a server whose actor systems write to one log.
type loggedPair struct {
	client, server *actors.Node

	mu      sync.Mutex
	log     bytes.Buffer
	letters []any // the messages of the dead letter events
}

func (p *loggedPair) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(b)
}

func (p *loggedPair) start(t *testing.T, network *railtest.Network, address string, level slog.Level) *actors.Node {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewJSONHandler(p, &slog.HandlerOptions{Level: level}))
	}))
	system.EventStream.Subscribe(func(event any) {
		if dead, ok := event.(*actor.DeadLetterEvent); ok {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.letters = append(p.letters, dead.Message)
		}
	})
	node, err := actors.Start(system, actors.Config{
		Transports: []rail.Kind{network.Kind()}, Rails: []rail.Binding{{Kind: railtest.KindPipe, Address: address}},
		JSONTypes: map[string]any{"record": record{}},
	})
	require.NoError(t, err)
	return node
}

// slow spawns an actor on the server that answers after two seconds.
func (p *loggedPair) slow(sender func(actor.Context) *actor.PID) *actor.PID {
	return copyOf(p.server.ActorSystem().Root.Spawn(actor.PropsFromFunc(onBytes(func(c actor.Context, _ []byte) {
		time.Sleep(2 * time.Second)
		c.Send(sender(c), record{payloadMark})
	}))))
}

// deadLetterLog returns the log after cause has made a dead letter of a record, and checks that subscribers have got that.
func deadLetterLog(t *testing.T, level slog.Level, cause func(*testing.T, *loggedPair)) (log string) {
	bubble.Test(t, func(t *testing.T) {
		p, network := new(loggedPair), railtest.NewNetwork()
		p.client = p.start(t, network, "client:1", level)
		p.server = p.start(t, network, "server:1", level)
		cause(t, p)
		time.Sleep(time.Minute)
		require.NoError(t, p.client.Shutdown(context.Background()))
		require.NoError(t, p.server.Shutdown(context.Background()))
		time.Sleep(time.Minute)
		p.mu.Lock()
		defer p.mu.Unlock()
		require.Contains(t, p.letters, record{payloadMark})
		log = p.log.String()
	})
	return log
}

var deadLetterCauses = map[string]func(*testing.T, *loggedPair){
	"late reply": func(t *testing.T, p *loggedPair) {
		require.Error(t, errorOf(p.client.Ask(within(t, time.Second), p.slow(actor.Context.Sender), []byte{})))
	},
	"late local reply": func(t *testing.T, p *loggedPair) {
		require.Error(t, errorOf(p.server.Ask(within(t, time.Second), p.slow(actor.Context.Sender), []byte{})))
	},
	"late local reply to a copy of the sender": func(t *testing.T, p *loggedPair) {
		slow := p.slow(func(c actor.Context) *actor.PID { return copyOf(c.Sender()) })
		require.Error(t, errorOf(p.server.Ask(within(t, time.Second), slow, []byte{})))
	},
	"late reply to a future": func(t *testing.T, p *loggedPair) {
		require.Error(t, p.client.ActorSystem().Root.RequestFuture(p.slow(actor.Context.Sender), []byte{}, time.Second).Wait())
	},
	"message for no actor": func(_ *testing.T, p *loggedPair) {
		p.client.ActorSystem().Root.Send(actor.NewPID("server:1", "absent"), record{payloadMark})
	},
	"message for no node": func(_ *testing.T, p *loggedPair) {
		p.client.ActorSystem().Root.Send(actor.NewPID("absent:1", "absent"), record{payloadMark})
	},
	"call to no actor": func(t *testing.T, p *loggedPair) {
		requireNotRun(t, errorOf(p.client.Ask(t.Context(), actor.NewPID("server:1", "absent"), record{payloadMark})), actor.ErrDeadLetter)
	},
	"local Node.Send to no actor": func(t *testing.T, p *loggedPair) {
		require.NoError(t, p.server.Send(t.Context(), actor.NewPID("server:1", "absent"), record{payloadMark}))
	},
	"call in the mailbox of an actor that stops": func(t *testing.T, p *loggedPair) {
		root, slow := p.server.ActorSystem().Root, p.slow(func(actor.Context) *actor.PID { return actor.NewPID("client:1", "absent") })
		root.Send(copyOf(slow), []byte{})
		time.AfterFunc(time.Second, func() { root.Stop(copyOf(slow)) })
		requireNotRun(t, errorOf(p.client.Ask(t.Context(), slow, record{payloadMark})), actor.ErrDeadLetter)
	},
}

func TestDeadLettersAreLoggedWithoutTheirContents(t *testing.T) {
	for name, cause := range deadLetterCauses {
		t.Run(name, func(t *testing.T) {
			log := deadLetterLog(t, slog.LevelInfo, cause)
			require.Contains(t, log, "actors_test.record (contents omitted)")
			require.NotContains(t, log, payloadMark)
		})
	}
}

func TestDebugLevelLogsTheContentsOfDeadLetters(t *testing.T) {
	require.Contains(t, deadLetterLog(t, slog.LevelDebug, deadLetterCauses["late reply"]), payloadMark)
}

func TestLocalDeadLettersShowTheirContentsOnlyAtDebugLevel(t *testing.T) {
	local := func(_ *testing.T, p *loggedPair) {
		p.server.ActorSystem().Root.Send(actor.NewPID("server:1", "absent"), record{payloadMark})
	}
	require.NotContains(t, deadLetterLog(t, slog.LevelInfo, local), payloadMark)
	require.Contains(t, deadLetterLog(t, slog.LevelDebug, local), payloadMark)
}
