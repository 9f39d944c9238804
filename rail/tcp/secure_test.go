package tcp_test

import (
	"crypto/tls"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/certs"
	"railyard/rail"
	"railyard/rail/railtest/contract"
	"railyard/rma"
)

// settings are those of both ends: of the kind that the endpoint makes of a user's.
func settings(t testing.TB) (server, client *tls.Config) {
	t.Helper()
	a, err := certs.New("rails")
	require.NoError(t, err)
	cfg, err := a.Node("127.0.0.1")
	require.NoError(t, err)
	cfg.ClientCAs, cfg.ClientAuth, cfg.ServerName = cfg.RootCAs, tls.RequireAndVerifyClientCert, "127.0.0.1"
	cfg.SessionTicketsDisabled, cfg.DynamicRecordSizingDisabled = true, true
	return cfg, cfg
}

// secure encrypts a fresh connection.
func secure(t testing.TB, near, far rail.Conn) {
	t.Helper()
	server, client := settings(t)
	failed := make(chan error, 1)
	deadline := time.Now().Add(30 * time.Second)
	require.NoError(t, near.SetDeadline(deadline))
	require.NoError(t, far.SetDeadline(deadline))
	go func() {
		_, err := far.(rail.Securable).Secure(server, false)
		failed <- err
	}()
	state, err := near.(rail.Securable).Secure(client, true)
	require.NoError(t, err)
	require.NoError(t, <-failed)
	require.EqualValues(t, tls.VersionTLS13, state.Version)
	require.NoError(t, near.SetDeadline(time.Time{}))
	require.NoError(t, far.SetDeadline(time.Time{}))
}

// An encrypted rail keeps every promise of a plain one: no bracket is open while its reader waits, nothing lands late, and Kill ends
// it wherever it is.
func TestContractTLS(t *testing.T) {
	contract.Run(t, func(t *testing.T) contract.Fixture {
		f := loopback(t)
		f.Prepare = func(t *testing.T, near, far rail.Conn) { secure(t, near, far) }
		f.Allocations = 400 // crypto/tls makes a few for each record of 16 KiB
		return f
	})
}

// flood is a link that always has size bytes to write. Its reader waits until reading is closed.
type flood struct {
	size    int
	reading chan struct{}
}

func (f *flood) Fill(g *rma.Gather) bool {
	g.Add(make([]byte, f.size))
	return true
}

func (f *flood) Wrote(*rma.Gather, int) error { return nil }

func (f *flood) Want(s *rma.Scatter) error {
	<-f.reading
	s.First = make([]byte, 1)
	return nil
}

func (f *flood) Got(*rma.Scatter, int) error { return nil }

// The kernel reports a reset to one call only. Later ones find a broken pipe, or the end of the stream.
func TestResetUnderTLSKeepsItsCause(t *testing.T) {
	for name, size := range map[string]int{"reading": 0, "after a plan": 100, "within a plan": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			f := loopback(t)
			l, err := f.Kind.Listen(t.Context(), rail.TCP(f.Bind))
			require.NoError(t, err)
			defer l.Close()
			near, err := f.Kind.Dial(t.Context(), f.Local, l.Addr())
			require.NoError(t, err)
			defer near.Close()
			far, err := l.Accept()
			require.NoError(t, err)
			secure(t, near, far)
			far.Close()

			link, lost := &flood{size: size, reading: make(chan struct{})}, make(chan error, 1)
			near.Run(link, func(err error) { lost <- err })
			if size > 0 {
				near.WriteNow()
			}
			close(link.reading)
			require.ErrorIs(t, <-lost, syscall.ECONNRESET)
		})
	}
}
