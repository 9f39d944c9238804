package endpoint

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/rma"
)

// slowHost blocks in the delivery of one message.
type slowHost struct {
	Host
	hold chan struct{}
	held chan struct{}
}

func (h *slowHost) Deliver(from *Endpoint, batch []session.Delivery) {
	if batch[0].Target.S == "slow" {
		close(h.held)
		<-h.hold
	}
	h.Host.Deliver(from, batch)
}

// While a message of an ended session is still being delivered, at either end, no new session with that peer begins (rule 8).
func TestNewSessionWaitsForDeliveriesOfTheOldOne(t *testing.T) {
	for _, dialer := range []bool{true, false} {
		t.Run(fmt.Sprint("at the dialer ", dialer), func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				h := &slowHost{hold: make(chan struct{}), held: make(chan struct{})}
				lay := func(c *Config) { h.Host, c.Host = c.Host, h }
				spec := bedSpec{b: lay}
				if dialer {
					spec = bedSpec{a: lay}
				}
				bd := virtualBed(t, spec)
				from, at, slow := bd.ab, bd.back(), bd.b
				if dialer {
					from, at, slow = bd.back(), bd.ab, bd.a
				}
				require.NoError(t, from.sendNow(&outbound.Message{Target: outbound.NewName("slow"), Type: outbound.NewName("t"), Payload: []byte("take your time")}))
				<-h.held
				at.depart(rma.ErrEndpointDown, nil)
				pass(time.Second)
				require.True(t, at.hasEnded())
				require.False(t, at.quiet())

				short, done := context.WithTimeout(t.Context(), time.Second)
				defer done()
				_, err := bd.a.Connect(short, bd.b.Address())
				require.Error(t, err)
				connected := make(chan error, 1)
				go func() {
					_, err := bd.a.Connect(t.Context(), bd.b.Address())
					connected <- err
				}()
				pass(2 * time.Second)
				require.Empty(t, connected)
				require.Empty(t, slow.all(), "no epoch that others could use")

				close(h.hold)
				require.NoError(t, <-connected)
				require.True(t, at.quiet())
				pass(0) // the entry is removed after its waiters are woken
				require.Empty(t, slow.peers.retiring)
			})
		})
	}
}
