package actors

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

func TestLentSliceArrivesAsItWasOverARailThatFails(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	folder := newTLSFolder(t)
	folder.issue(newAuthority(t))
	for name, secure := range map[string]func(*Config){"plain": func(*Config) {}, "TLS": withTLS(t, folder)} {
		t.Run(name+", the caller waits", func(t *testing.T) { failDuringLoan(t, secure, false) })
		t.Run(name+", the caller reuses it", func(t *testing.T) { failDuringLoan(t, secure, true) })
	}
}

// failDuringLoan resets the only rail while a call's slice is on its way. With reuse, the caller has canceled and overwritten it by then.
func failDuringLoan(t *testing.T, secure func(*Config), reuse bool) {
	const size, sent, reused = 16 << 20, 1, 2 // more than the sockets hold
	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0"})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cable.Close()) })
	listener := strings.Replace(cable.Addr(), "127.0.0.1", "127.0.0.2", 1) // the same port at another address
	cable.SetTarget(listener)
	server := node(t, secure, func(c *Config) { c.Rails = []rail.Binding{rail.TCP(listener, rail.Advertised(cable.Addr()))} })
	client := node(t, secure)
	intact := make(chan int, 1)
	store := server.ActorSystem().Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if b, ok := c.Message().([]byte); ok {
			intact <- bytes.Count(b, []byte{sent})
			c.Respond([]byte{0})
		}
	}))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err = client.Connect(ctx, server.Address())
	require.NoError(t, err)

	cable.Slow(1 << 20)
	data, result := bytes.Repeat([]byte{sent}, size), make(chan error, 1)
	go func() {
		_, errAsk := client.Ask(ctx, actor.NewPID(server.Address(), store.GetId()), data)
		copy(data, bytes.Repeat([]byte{reused}, size))
		result <- errAsk
	}()
	require.Eventually(t, func() bool { carried, _ := cable.Carried(); return carried > 100<<10 }, patience, time.Millisecond)
	if reuse {
		cancel()
		require.ErrorIs(t, <-result, context.Canceled)
	}
	cable.Disconnect()
	cable.Heal()
	select {
	case count := <-intact:
		require.Equal(t, size, count)
	case <-time.After(patience):
		t.Fatal("the message has not arrived")
	}
	if !reuse {
		require.NoError(t, <-result)
	}
}
