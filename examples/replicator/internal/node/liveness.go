package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync/atomic"
	"time"

	"railyard/examples/replicator/internal/clients"
)

// NBD has no heartbeat, and a server may send nothing unasked. Whether a client is alive is therefore learned from the kernel: from the
// answers to its keepalive probes, window probes and retransmissions. The host of a client that has merely paused still answers those.

// keepAliveProbes go unanswered, one a second, before the kernel closes a connection. Linux allows 127.
const keepAliveProbes = 120

// ackPoll is how often the kernel is asked whether the client has acknowledged a ping.
const ackPoll = 5 * time.Millisecond

// socketState is what the kernel knows of the other end of a connection.
type socketState struct {
	open       bool          // it has not closed its end
	quiet      time.Duration // since it last sent anything
	unanswered int           // probes or retransmissions in a row
}

// sendState counts the bytes that have been written to a connection. Both are 0 if delivery is immediate.
type sendState struct{ written, acknowledged uint64 }

// host watches the other end of a client's connection. It leaves the connection of a silent host open, because a client whose connection
// is closed comes back as a new one, which no eviction binds. TCP_USER_TIMEOUT would even close that of a live client that does not read.
type host struct {
	conn   net.Conn
	silent atomic.Bool

	// Owner: the caller of check.
	probing bool
	since   time.Time // when a probe was first seen to be unanswered
}

// describe returns the connection as the list of clients needs it.
func (h *host) describe() clients.Conn {
	address := fmt.Sprint(h.conn.RemoteAddr())
	if a := h.conn.LocalAddr(); a != nil && a.Network() == "unix" {
		address = "unix:" + a.String() // the client's end has no name
	}
	return clients.Conn{Address: address, Quiet: h.quiet, Silent: h.silent.Load, Delivered: h.delivered}
}

// delivered implements clients.Conn.Delivered. Where the kernel does not tell, the client counts as present.
func (h *host) delivered(ctx context.Context) error {
	start, err := inspectSends(h.conn)
	for now := start; err == nil; now, err = inspectSends(h.conn) {
		switch {
		case h.quiet() == math.MaxInt64:
			return errors.New("it has closed the connection")
		case now.acknowledged >= start.written:
			return nil
		case h.silent.Load():
			return errors.New("its host does not answer")
		}
		select {
		case <-time.After(ackPoll):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

func (h *host) quiet() time.Duration {
	switch s, err := inspect(h.conn); {
	case errors.Is(err, errors.ErrUnsupported):
		return clients.Outlast
	case err != nil || !s.open:
		return math.MaxInt64
	default:
		return s.quiet
	}
}

// check has the kernel probe a TCP client, and updates silent. Call it once a second.
func (h *host) check() error {
	tcp, ok := h.conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	s, err := inspect(tcp)
	if err == nil {
		h.observe(time.Now(), s)
	}
	if h.probing {
		return nil
	}
	h.probing = true
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: keepAliveProbes}
	if errors.Is(err, errors.ErrUnsupported) { // only the end of the connection shows that the host is silent
		keepAlive.Count = int(clients.Timeout / time.Second)
	}
	return errors.Join(tcp.SetKeepAliveConfig(keepAlive), limitBackoff(tcp))
}

func (h *host) observe(now time.Time, s socketState) {
	if s.unanswered == 0 || s.quiet < now.Sub(h.since) || h.since.IsZero() {
		h.since = now
	}
	h.silent.Store(s.unanswered > 1 && now.Sub(h.since) >= clients.Timeout) // probes may be minutes apart, and one may simply be lost
}
