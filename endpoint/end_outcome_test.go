package endpoint

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/rma"
)

// However a session ends, work that is stuck in the network is unknown, and work that never reached a connection is not.
func TestSessionEndSeparatesUnknownFromUnsent(t *testing.T) {
	endings := map[string]struct {
		end   func(bd *bed)
		cause error
	}{
		"outage limit":  {func(bd *bed) { pass(2 * bd.a.cfg.OutageLimit) }, rma.ErrEndpointDown},
		"shutdown":      {func(bd *bed) { _, _ = bd.a.timeShutdown(bd.t, time.Second) }, rma.ErrShutdown},
		"actor stopped": {func(bd *bed) { bd.a.system.Root.Stop(bd.ab.PID()) }, rma.ErrEndpointDown},
		"panic":         {func(bd *bed) { bd.ab.locked(func(time.Duration) { panic("injected") }) }, rma.ErrEndpointDown},
	}
	for name, ending := range endings {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				bd := virtualBed(t, bedSpec{})
				key := bd.b.register(t, 32<<10, rma.RemoteWrite|rma.RemoteRead).Key()
				send := func(target string) {
					require.NoError(t, bd.ab.sendNow(&outbound.Message{Target: outbound.NewName(target), Type: outbound.NewName("t"), Payload: []byte{1}}))
				}
				for _, c := range bd.cables {
					c.BlackHole(bothWays)
				}
				put, get := bd.ab.StartPut(key, 0, make([]byte, 32<<10)), bd.ab.StartGet(key, 0, make([]byte, 100))
				send("sent")
				pass(5 * time.Second) // every rail is suspect by now, and takes no more data
				unsent := bd.ab.StartPut(key, 0, make([]byte, 100))
				send("unsent")
				canceled, flushed := make(chan error, 1), make(chan error, 1)
				go func() { canceled <- put.Cancel(context.Background()) }()
				go func() { flushed <- bd.ab.Flush(context.Background()) }()
				pass(time.Millisecond)

				ending.end(bd)
				pass(2 * time.Second)
				check := func(what string, err error, unknown bool) {
					require.ErrorIs(t, err, ending.cause, what)
					require.Equal(t, unknown, errors.Is(err, rma.ErrOutcomeUnknown), "%s: %v", what, err)
				}
				check("cancel", <-canceled, true)
				check("flush", <-flushed, true)
				check("put", put.Err(), true)
				check("get", get.Err(), true)
				check("unsent put", unsent.Err(), false)
				check("put after the end", bd.ab.StartPut(key, 0, []byte{1}).Err(), false)
				lost := bd.a.undelivered()
				require.Len(t, lost, 2)
				for _, m := range lost {
					check(m.target, m.err, m.target == "sent")
				}
				bd.heal()
			})
		})
	}
}
