package actors

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/rma"
)

func TestCallToAMissingActorSaysSo(t *testing.T) {
	a, b := node(t), node(t)
	for _, to := range []*actor.PID{a.at("nobody"), b.at("nobody")} {
		_, err := a.Ask(testContext(t), to, text("?"))
		require.Same(t, actor.ErrDeadLetter, errors.Unwrap(err))
		assert.Regexp(t, `^call .*/nobody: no actor of that name`, err.Error())
		require.Same(t, actor.ErrDeadLetter, a.sys.Root.RequestFuture(to, text("?"), patience).Wait(), "programs compare it with ==")
	}
}

func TestAddressWithoutAPortFailsAtOnce(t *testing.T) {
	a := node(t)
	undelivered := events[*MessageUndelivered](t, a.sys)
	for _, address := range []string{"127.0.0.1", "localhost", "::1", "127.0.0.1:", "127.0.0.1:0", "127.0.0.1:74000"} {
		to, ctx := actor.NewPID(address, "x"), testContext(t)
		_, err := a.Ask(ctx, to, text("?"))
		require.NoError(t, ctx.Err(), address)
		require.ErrorIs(t, err, rma.ErrNoRoute)
		assert.Regexp(t, `^[^(]*"host:port"`, err.Error())
		a.sys.Root.Send(to, text("?"))
		require.ErrorContains(t, next(t, undelivered, "the loss").Cause, `"host:port"`)
	}
}

func TestSerializerErrorPointsOutThePointer(t *testing.T) {
	type (
		byValue   struct{ N int }
		byPointer struct{ N int }
	)
	a := node(t, func(c *Config) { c.JSONTypes = map[string]any{"value": byValue{}, "pointer": &byPointer{}} })
	to := node(t).at("x")
	for want, message := range map[string]any{
		"*actors.byValue is a pointer, but actors.byValue is registered":   &byValue{},
		"actors.byPointer is a value, but *actors.byPointer is registered": byPointer{},
		"message type int: ": 1,
	} {
		named := &actor.MessageEnvelope{Message: message, Header: map[string]string{SerializerHeader: SerializerJSON}}
		for _, m := range []any{message, named} {
			err := a.Send(testContext(t), to, m)
			require.ErrorIs(t, err, ErrNotProtobuf)
			require.ErrorContains(t, err, want)
		}
	}
}

func TestShutdownGivesEachCauseOnce(t *testing.T) {
	addresses := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	a := node(t, func(c *Config) {
		c.Rails = loopback(3).Rails
		c.Peers = [][]string{addresses}
		c.OutageLimit = patience / 2
	})
	a.sys.Root.Send(actor.NewPID(addresses[0], "x"), text("?"))
	err := a.Shutdown(testContext(t))
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.EqualError(t, err, "shutdown: 1 undelivered message to 127.0.0.1:1/x: connection refused")
}

func TestAcceptorDoesNotBlameItsRefusalOnTheDialer(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	a := node(t, func(c *Config) { c.Secret = []byte("another secret for tests") })
	b := node(t, func(c *Config) { c.Logger = zap.New(core) })
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() {
		_, err := a.Connect(ctx, b.Address())
		failed <- err
	}()
	refusals := func() []observer.LoggedEntry { return logs.FilterMessageSnippet("invalid handshake").All() }
	assert.Eventually(t, func() bool { return len(refusals()) > 0 }, patience, time.Millisecond)
	cancel()
	require.ErrorIs(t, <-failed, rma.ErrNoRoute)
	logged := refusals()[0].ContextMap()["error"]
	assert.Regexp(t, `^hello failed authentication \(check that the secrets match\)`, logged)
	assert.NotContains(t, logged, "refused")
}

func TestUnknownKeepsTheErrorThatItWraps(t *testing.T) {
	a := node(t)
	_, err := a.Ask(testContext(t), a.at("nobody"), text("?"))
	require.ErrorIs(t, rma.Unknown(err), err)
	require.EqualError(t, rma.Unknown(err), err.Error()+"; outcome unknown")
}
