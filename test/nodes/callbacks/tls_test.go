package callbacks

import (
	"context"
	"crypto/tls"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
)

// The table's network has no TLS, so this place has real sockets.
func TestPanicInTLSRefusesTheConnection(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, hostDials := range map[string]bool{"dialer": true, "listener": false} {
		t.Run(name, func(t *testing.T) {
			authority, err := certs.New("test")
			require.NoError(t, err)
			correct, err := authority.Node("127.0.0.1")
			require.NoError(t, err)
			var repaired atomic.Bool
			faulty := correct.Clone()
			faulty.VerifyConnection = func(tls.ConnectionState) error {
				if !repaired.Load() {
					applicationBug()
				}
				return nil
			}
			to, log := startOnLoopback(t, actors.NewSystem(), actors.Config{TLS: faulty, RequireTLS: true})
			from, _ := startOnLoopback(t, actors.NewSystem(), actors.Config{TLS: correct, RequireTLS: true})
			if hostDials {
				from, to = to, from
			}
			ask := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				return errorOf(from.Ask(ctx, actor.NewPID(to.Address(), "echo"), hello))
			}
			for began := time.Now(); log.FilterMessage("callback panicked").Len() == 0; {
				require.Error(t, ask())
				require.Less(t, time.Since(began), time.Minute)
			}
			(&world{t: t, log: log}).checkLog()
			repaired.Store(true)
			require.Eventually(t, func() bool { return ask() == nil }, time.Minute, 10*time.Millisecond)
		})
	}
}
