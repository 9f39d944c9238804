package handshake

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"net"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/errs"
	"railyard/internal/base/loglimit"
	"railyard/internal/base/shutdown"
	"railyard/internal/protoactor/callback"
	"railyard/rail"
)

// ServerConfig is what a Server needs besides its Node. All fields but Adopt are required.
type ServerConfig struct {
	Directory Directory
	// Adopt gets the local address of each authenticated connection, before it is answered. It may block.
	Adopt func(local string)
	// MaxPending bounds the number of unfinished handshakes, and Timeout the duration of each.
	MaxPending int
	Timeout    time.Duration
	// Go starts a goroutine that the node's shutdown waits for.
	Go  func(func())
	Log *zap.Logger
}

// Server accepts connections for a node, and limits what unauthenticated clients can cost it. It is safe for concurrent use.
type Server struct {
	node *Node
	cfg  ServerConfig

	incompatible loglimit.Once // the hosts whose settings or certificates have been logged

	mu       sync.Mutex // guards the fields below
	pending  Pending
	failures Failures
	stats    Stats
	idle     chan struct{} // set while Drain waits; closed when no handshake is pending
}

// Stats counts a Server's connections.
type Stats struct {
	// Pending is the number of unfinished handshakes, and Started the number that ever began.
	Pending int
	Started uint64
	// Offenses failed in a way that counts against their host. Barred were dropped because their host had too many such failures,
	// and Evicted because there were too many pending handshakes.
	Offenses, Barred, Evicted uint64
}

// NewServer returns a Server for the node.
func NewServer(node *Node, cfg ServerConfig) *Server {
	return &Server{node: node, cfg: cfg, pending: NewPending(), failures: NewFailures()}
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := s.stats
	stats.Pending, stats.Started = s.pending.Len(), s.pending.Total()
	return stats
}

// acceptRetry is the pause after a failed accept, such as for lack of file descriptors.
const acceptRetry = 50 * time.Millisecond

// Serve runs a handshake on each connection that arrives, until the listener is closed. device is its advertised address,
// or "" for a wildcard listener.
func (s *Server) Serve(ctx context.Context, l rail.Listener, device string) {
	for {
		var conn rail.Conn
		var err error
		bug := callback.Run(s.node.System, "Listener.Accept", func() { conn, err = l.Accept() })
		switch err = cmp.Or(bug, err); {
		case err == nil && s.admit(conn):
			s.cfg.Go(func() { s.handle(ctx, conn, device) })
		case err == nil:
			s.cfg.Go(conn.Close)
		case errors.Is(err, net.ErrClosed) || s.stopped():
			return
		default:
			s.cfg.Log.Warn("accept failed; retrying", zap.String("address", l.Addr()), zap.Error(err))
			select {
			case <-time.After(acceptRetry):
			case <-ctx.Done():
				return
			}
		}
	}
}

func (s *Server) handle(ctx context.Context, conn rail.Conn, device string) {
	defer s.removePending(conn)
	err := errs.Recover(func() error { return s.Accept(ctx, conn, device) })
	s.recordOutcome(HostOf(conn.RemoteAddr()), err)
	if err != nil {
		conn.Close()
		s.logFailure(conn, err)
	}
}

// stopped reports whether the Server drops new connections, and refuses every Hello.
func (s *Server) stopped() bool { return s.node.Phase.Reached(shutdown.Closing) }

// Drain waits until the pending handshakes have finished or ctx ends, and kills those that remain. Call it once, in shutdown.Closing.
//
// The wait is for the dialers' sake. Each either gets a refusal that says that the node is shutting down, or a rail on which it will get
// a goodbye. A killed connection would leave it redialing until its outage limit.
func (s *Server) Drain(ctx context.Context) {
	s.mu.Lock()
	if s.pending.Len() == 0 {
		s.mu.Unlock()
		return
	}
	idle := make(chan struct{})
	s.idle = idle
	s.mu.Unlock()
	select {
	case <-idle:
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.pending.All() {
		conn.Kill()
	}
}

// admit reports whether a connection may start its handshake, and if so adds it to the pending ones.
func (s *Server) admit(conn rail.Conn) bool {
	host := HostOf(conn.RemoteAddr())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped() {
		return false
	}
	if s.failures.Barred(host, s.node.Now()) {
		if countAndSample(&s.stats.Barred) {
			s.cfg.Log.Warn("too many failed handshakes from a host; temporarily dropping its connections",
				zap.String("host", host), zap.Uint64("calls so far, of all such hosts", s.stats.Barred))
		}
		return false
	}
	if evicted := s.pending.Add(conn, host, s.cfg.MaxPending); evicted != nil {
		evicted.Kill() // its handshake then fails, and closes it
		if countAndSample(&s.stats.Evicted) {
			s.cfg.Log.Warn("too many pending handshakes; dropping the oldest",
				zap.Int("MaxPending", s.cfg.MaxPending), zap.Uint64("dropped", s.stats.Evicted))
		}
	}
	return true
}

// countAndSample increments a counter and reports whether it has reached a power of two, so that a flood causes few log lines.
func countAndSample(counter *uint64) bool {
	*counter++
	return bits.OnesCount64(*counter) == 1
}

func (s *Server) removePending(conn rail.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending.Remove(conn)
	if s.idle != nil && s.pending.Len() == 0 {
		close(s.idle)
		s.idle = nil
	}
}

// screenTime is how long the Challenge is delayed for a host that has failed recently.
const screenTime = 10 * time.Millisecond

// screen delays the Challenge for a host with a recent failure, and rejects the client if it sends anything meanwhile. A real dialer
// waits for the nonce. Scanners, other protocols and replays do not, and are dropped before they cost a TLS handshake.
func (s *Server) screen(conn rail.Conn) error {
	s.mu.Lock()
	suspect := s.failures.Recent(HostOf(conn.RemoteAddr()), s.node.Now())
	s.mu.Unlock()
	if !suspect {
		return nil
	}
	if err := conn.SetDeadline(time.Now().Add(screenTime)); err != nil {
		return err
	}
	var b [1]byte
	switch _, err := conn.Read(b[:]); {
	case err == nil:
		return errSentEarly
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil
	default:
		return markNoHello(err)
	}
}

// recordOutcome credits or charges a handshake's result to the host that it came from.
func (s *Server) recordOutcome(host string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.failures.Prove(host)
		s.incompatible.Succeeded(host)
	case isOffense(err):
		s.stats.Offenses++
		s.failures.Fail(host, s.node.Now())
	}
}

// logFailure logs a failed handshake. Those that occur between healthy nodes are not warnings.
func (s *Server) logFailure(conn rail.Conn, err error) {
	from := zap.String("from", conn.RemoteAddr())
	var refused *refusal
	switch {
	case s.stopped():
	case errors.Is(err, errNoHello):
		s.cfg.Log.Debug("client disconnected before its hello", from)
	case wasInterrupted(err):
		s.cfg.Log.Debug("handshake interrupted", from, zap.Error(err))
	case errors.As(err, &refused) && !Incompatible(err):
		s.cfg.Log.Debug("rail refused", from, zap.Error(err))
	case failedToAgree(err) && !s.incompatible.First(HostOf(conn.RemoteAddr()), err):
		s.cfg.Log.Debug("incompatible peer has retried", from, zap.Error(err))
	default:
		s.cfg.Log.Warn("connection closed: invalid handshake", from, zap.String("at", conn.LocalAddr()), zap.Error(err))
	}
}
