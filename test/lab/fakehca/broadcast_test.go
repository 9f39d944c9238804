//go:build fakehca

package fakehca

import (
	"context"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
)

// Each large version is replaced while the first member reads it from the owner, and the second from the first.
func TestReplacingABroadcastBreaksNoRail(t *testing.T) {
	if !*long {
		t.Skip("the wait for the reads has a limit in real time, so this runs only with -long")
	}
	const size = 32 * mib
	cfg := steady
	cfg.Kinds = map[string]*actor.Props{
		"worker": group.NewStore(actors.PoolConfig{Limit: 2 * size}).Kind(actor.PropsFromFunc(func(actor.Context) {})),
	}
	owner, first, second := start(t, cfg, device(0).rail()), start(t, cfg, device(1).rail()), start(t, cfg, device(2).rail())
	g, err := group.Start(owner.Node, group.Config{Kind: "worker", Addresses: []string{first.Address(), second.Address()}})
	require.NoError(t, err)
	require.NoError(t, g.Wait(deadline(t), 2))
	device(1).set(t, "packet_us", 50)
	device(2).set(t, "packet_us", 50)
	ref := owner.Ref(owner.register(t, make([]byte, size), rma.RemoteRead))
	for round := range 11 {
		ctx, cancel := context.WithCancel(t.Context())
		read1, read2 := device(1).since("read_bytes"), device(2).since("read_bytes")
		go g.Broadcast(ctx, nil, ref) //nolint:errcheck // it is canceled
		eventually(t, "both members are reading", func() bool { return read1() > mib && read2() > mib })
		if cancel(); round < 10 {
			require.NoError(t, g.Broadcast(deadline(t), nil))
		}
	}
	require.NoError(t, g.Stop(deadline(t)))
	eventually(t, "the copies are released", func() bool {
		return owner.Snapshot().Regions.Live == 1 && first.Snapshot().Regions.Live == 0 && second.Snapshot().Regions.Live == 0
	})
	for _, ends := range [][2]*host{{owner, first}, {owner, second}, {first, second}} {
		session, err := ends[0].Connect(deadline(t), ends[1].Address())
		require.NoError(t, err)
		require.Zero(t, session.Rails()[0].Restarts, "%+v", session.Rails())
	}
}
