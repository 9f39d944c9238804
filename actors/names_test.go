package actors

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/endpoint"
	"railyard/internal/protoactor"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
)

func byHostName(address string) string { return strings.Replace(address, "127.0.0.1", "localhost", 1) }

// A reply to an actor that was spawned before Start does not reach its namesake in the next incarnation.
func TestEarlyIDsBelongToOneIncarnation(t *testing.T) {
	server, address := node(t), "127.0.0.1:0"
	_, requests := server.inbox(t, "bank")
	replies := make(chan string, 2)
	start := func() (testNode, *actor.PID) {
		sys := quietSystem()
		early := sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
				replies <- m.GetValue()
			}
		}))
		require.Equal(t, "$1", early.Id)
		n := nodeIn(t, sys, func(c *Config) { c.Rails = []rail.Binding{rail.TCP(address)} })
		address = n.Address()
		sys.Root.RequestWithCustomSender(server.at("bank"), text("?"), early)
		return n, next(t, requests, "the request").sender
	}
	first, alice := start()
	require.NoError(t, first.Shutdown(testContext(t)))
	second, bob := start()
	require.ErrorIs(t, server.sys.Root.RequestFuture(alice, text("alice"), patience).Wait(), actor.ErrDeadLetter)
	server.sys.Root.Send(bob, text("bob"))
	require.Equal(t, "bob", next(t, replies, "the reply"))
	second.sys.Root.Send(second.at(bob.Id), text("at home"))
	require.Equal(t, "at home", next(t, replies, "a local message to the public id"))
	require.NoError(t, server.sys.Root.StopFuture(bob).Wait())
}

func TestANodeReachesItselfByHostName(t *testing.T) {
	a := node(t)
	a.echo(t, "echo")
	pid := actor.NewPID(byHostName(a.Address()), "echo")
	require.NoError(t, a.sys.Root.RequestFuture(pid, text("me"), patience).Wait())
	require.NoError(t, a.sys.Root.StopFuture(pid).Wait())
	_, alive := a.sys.ProcessRegistry.GetLocal("echo")
	require.False(t, alive)
}

func TestUnwatchByAnotherAddress(t *testing.T) {
	a, b := node(t), node(t)
	b.echo(t, "x")
	b.echo(t, "y")
	w := newWatcher(a)
	w.order(t, b.at("x"), false)
	w.order(t, b.at("y"), false)
	w.order(t, actor.NewPID(byHostName(b.Address()), "x"), true)
	require.NoError(t, a.sys.Root.RequestFuture(actor.NewPID(byHostName(b.Address()), "x"), text("?"), patience).Wait())
	require.NoError(t, b.Shutdown(testContext(t)))
	require.Equal(t, "y", next(t, w.told, "Terminated").Who.Id)
	require.NoError(t, a.Shutdown(testContext(t)))
	w.order(t, a.at("nobody"), true)
	require.Empty(t, w.told)
}

func TestNotifyChecksTheAddress(t *testing.T) {
	a, b, third := node(t), node(t), node(t)
	_, got := b.inbox(t, "sink")
	e := connected(t, a, b)
	region, err := b.Register(make([]byte, 1), rma.RemoteWrite|rma.RemoteRead)
	require.NoError(t, err)
	put := func(address string) error {
		return e.Put(testContext(t), region.Key(), 0, []byte{1}, rma.Notify(actor.NewPID(address, "sink"), text(address)))
	}
	for _, address := range []string{a.Address(), protoactor.NoHost, byHostName(a.Address()), third.Address()} {
		require.ErrorIs(t, put(address), endpoint.ErrWrongNode, address)
	}
	content := []byte{9}
	require.NoError(t, e.Get(testContext(t), region.Key(), 0, content))
	require.Zero(t, content[0])
	require.NoError(t, put(byHostName(b.Address())))
	require.Equal(t, byHostName(b.Address()), textOf(t, next(t, got, "the notification").message))
}

type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "cannot connect to peer") {
		l <- string(b)
	}
	return len(b), nil
}

func TestTheSystemsLoggerSaysWhyAPeerIsNotReached(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	other, gone := node(t, func(c *Config) { c.Secret = []byte("another secret for tests") }), node(t)
	require.NoError(t, gone.Shutdown(testContext(t)))
	lines := make(logLines, 8)
	sys := actor.NewActorSystem(actor.WithDeadLetterThrottleInterval(1), actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(lines, nil))
	}))
	n := nodeIn(t, sys, func(c *Config) { c.Logger = nil })
	for cause, to := range map[string]testNode{"secret": other, "connection refused": gone} {
		sys.Root.Send(to.at("x"), text("?"))
		line := next(t, lines, "a warning")
		require.Contains(t, line, cause)
		require.Contains(t, line, to.Address())
	}
	ended, end := context.WithCancel(t.Context())
	end()
	require.Error(t, n.Shutdown(ended))
}
