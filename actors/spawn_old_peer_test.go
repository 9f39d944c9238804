package actors

import (
	"context"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/stretchr/testify/require"

	"railyard/actors/internal/spawn"
	"railyard/rma"
)

// An activator of v0.2.0 answers a cancel as a request for an unknown kind. The caller then stops an unnamed actor itself.
func TestFailedSpawnIsUndoneAtAPeerThatCannotCancel(t *testing.T) {
	virtually(t, testFailedSpawnIsUndoneAtAPeerThatCannotCancel)
}

func testFailedSpawnIsUndoneAtAPeerThatCannotCancel(t *testing.T) {
	for name, stopped := range map[string]bool{"": true, "named": false} {
		a, b := node(t), node(t)
		oldActivator, requests := b.inbox(t, "old-activator")
		ctx, cancel := context.WithCancel(testContext(t))
		failed := make(chan error)
		go func() {
			_, err := a.spawns.Run(ctx, b.at(oldActivator.Id), &remote.ActorPidRequest{Name: name, Kind: "echo"})
			failed <- err
		}()
		caller := next(t, requests, "the request").sender
		cancel()
		require.ErrorIs(t, <-failed, rma.ErrOutcomeUnknown)
		require.True(t, spawn.IsCancel(next(t, requests, "the cancel").message))

		b.echo(t, "child")
		b.sys.Root.Send(caller, &remote.ActorPidResponse{Pid: b.at("child")})
		b.sys.Root.Send(caller, &remote.ActorPidResponse{StatusCode: remote.ResponseStatusCodeERROR.ToInt32()})
		eventually(t, func() bool {
			_, waits := a.sys.ProcessRegistry.GetLocal(caller.Id)
			_, lives := b.sys.ProcessRegistry.GetLocal("child")
			return !waits && lives != stopped
		}, "the call is settled")
		if err := a.sys.Root.RequestFuture(b.at("child"), text("x"), patience).Wait(); stopped {
			require.ErrorIs(t, err, actor.ErrDeadLetter)
		} else {
			require.NoError(t, err)
		}
	}
}

// Older releases take every notice for a refusal, and drop one that does not parse.
func TestForwardNoticeIsNoValidRefusal(t *testing.T) {
	_, err := parseNotice(nil)
	require.ErrorIs(t, err, errBadNotice)
	_, err = parseNotice(detail{1, "node:1", "incarnation"}.encode())
	require.ErrorIs(t, err, errBadNotice)
}
