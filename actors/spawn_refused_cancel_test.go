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

// An activator whose queue is full refuses a cancel too. The caller then stops an unnamed actor itself.
func TestFailedSpawnIsUndoneIfItsCancelIsRefused(t *testing.T) {
	virtually(t, testFailedSpawnIsUndoneIfItsCancelIsRefused)
}

func testFailedSpawnIsUndoneIfItsCancelIsRefused(t *testing.T) {
	const tooMany = int32(remote.ResponseStatusCodeMAX) + 101
	for name, stopped := range map[string]bool{"": true, "named": false} {
		a, b := node(t), node(t)
		activator, requests := b.inbox(t, "busy-activator")
		ctx, cancel := context.WithCancel(testContext(t))
		failed := make(chan error)
		go func() {
			_, err := a.spawns.Run(ctx, b.at(activator.Id), &remote.ActorPidRequest{Name: name, Kind: "echo"})
			failed <- err
		}()
		caller := next(t, requests, "the request").sender
		cancel()
		require.ErrorIs(t, <-failed, rma.ErrOutcomeUnknown)
		require.True(t, spawn.IsCancel(next(t, requests, "the cancel").message))

		b.echo(t, "child")
		b.sys.Root.Send(caller, &remote.ActorPidResponse{Pid: b.at("child")})
		b.sys.Root.Send(caller, &remote.ActorPidResponse{StatusCode: tooMany})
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
