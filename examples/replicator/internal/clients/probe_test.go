package clients

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/examples/replicator/replica"
)

const holder = 1<<63 | 1<<32 | 1

// The simulator covers nodes of this release. These are the holders at older ones.
func TestHolderAtAnOlderNode(t *testing.T) {
	listing := func(c ...Client) []byte {
		b, err := json.Marshal(struct{ Clients []Client }{c})
		require.NoError(t, err)
		return b
	}
	for name, c := range map[string]struct {
		message  func(at time.Duration) []byte // nil: the node sends none
		attached bool
		want     replica.Verdict
		after    time.Duration
	}{
		"v0.3.0 goes on listing it": {func(time.Duration) []byte { return listing(Client{Token: holder}) }, true, replica.HolderAlive, Outlast},
		"v0.3.0 finds it dead": {func(at time.Duration) []byte {
			if at > Timeout {
				return listing()
			}
			return listing(Client{Token: holder})
		}, true, replica.HolderClosed, Timeout},
		"v0.3.0 has barred it":    {func(time.Duration) []byte { return listing(Client{Token: holder, Barred: true}) }, true, replica.HolderClosed, 0},
		"v0.2.0 keeps its stream": {nil, true, replica.HolderAlive, Outlast},
		"v0.2.0 has no stream":    {nil, false, replica.HolderSilent, 0},
	} {
		var at time.Duration
		table := New("primary", true, func() time.Time { return time.Unix(1, 0).Add(at) }, zap.NewNop())
		if c.attached {
			table.Attach(holder)
		}
		for ; at < time.Minute; at += sendEvery {
			if c.message != nil {
				require.NoError(t, table.Heard("old", c.message(at)))
			}
			if verdict, ok := table.Probe(replica.Probe{Round: 1, Token: holder, Members: []replica.Name{"old"}, Steady: time.Hour}); ok {
				assert.Equal(t, c.want, verdict, name)
				break
			}
		}
		assert.InDelta(t, c.after+time.Second/2, at, float64(time.Second/2), name)
	}
}

func TestSilenceConfirmsNoEviction(t *testing.T) {
	now := time.Unix(1, 0)
	clock := func() time.Time { return now }
	near, far, silent := New("near", true, clock, zap.NewNop()), New("far", true, clock, zap.NewNop()), true
	local := far.Add(holder, Conn{Silent: func() bool { return silent }})
	announce := func() {
		message, err := far.Outgoing()
		require.NoError(t, err)
		require.NoError(t, near.Heard("far", message))
		now = now.Add(time.Minute)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	announce()
	token, err := near.Find("1.1")
	require.NoError(t, err, "the client of a silent node can be evicted")
	require.ErrorIs(t, near.BarAtNode(ended, token), context.Canceled)
	silent = false
	local.Bar("evicted")
	announce()
	require.NoError(t, near.BarAtNode(ended, token))
}
