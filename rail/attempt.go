package rail

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"railyard/internal/base/cause"
	"railyard/internal/base/runqueue"
	"railyard/supervision"
	"railyard/wire"
)

// attempt is one generation's dial and handshake and, if they succeed, its connection. The transport actor, the rail actor and the dialing
// goroutine may each end it at any time.
//
// Invariant: ended never becomes false again. The call that sets it closes the connection and, if the generation has joined, reports it
// Lost. A dial or handshake that finishes later sees ended, and does the same for what it has acquired.
type attempt struct {
	cfg        *Config
	generation wire.Generation
	// ctx is canceled when the attempt ends, which aborts a dial or handshake in progress.
	ctx    context.Context
	cancel context.CancelFunc
	// broken is the error with which the connection has ended by itself, if it has.
	broken atomic.Pointer[error]

	mu sync.Mutex
	// mu guards the remaining fields.
	conn Conn
	// joined is set once the session knows the generation, and so expects exactly one call of Lost.
	joined, ended bool
	// attached is set before the session gets the connection, and so before it can assign work to it.
	attached bool
	// inFlight are the bytes that were unacknowledged when the attempt ended.
	inFlight uint64
}

func newAttempt(cfg *Config, g wire.Generation) *attempt {
	ctx, cancel := context.WithCancel(context.Background())
	return &attempt{cfg: cfg, generation: g, ctx: ctx, cancel: cancel}
}

// acceptedAttempt wraps a connection that the peer dialed, whose handshake is already done.
func acceptedAttempt(cfg *Config, m *Accepted) *attempt {
	a := newAttempt(cfg, m.Generation)
	a.conn, a.joined = m.Conn, true
	return a
}

// describe returns a Failure that identifies this attempt. Its Generation stays 0 until the attempt has joined.
func (a *attempt) describe() supervision.Failure {
	f := supervision.Failure{Rail: fmt.Sprint(a.cfg.ID), Local: a.cfg.Local, Remote: a.cfg.Remote}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.joined {
		f.Generation = uint64(a.generation)
	}
	return f
}

// failure classifies err, and attributes it to this attempt.
func (a *attempt) failure(err error) *supervision.Failure {
	f := a.describe()
	f.Class, f.Err, f.At = Classify(err), err, a.cfg.Clock()
	return &f
}

// gatedKind is a Kind that bounds concurrent attempts. The wait in Admit does not count against the attempt's timeouts.
type gatedKind interface {
	// Admit fails only if ctx ends. Otherwise the caller passes the attempt's result to done.
	Admit(ctx context.Context) (done func(error), err error)
}

// dial connects and runs the handshake. It blocks until then, until a timeout, or until the attempt ends.
func (a *attempt) dial() (link SessionLink, err error) {
	defer func() {
		if value := recover(); value != nil {
			link, err = nil, &PanicError{Value: value, Stack: debug.Stack()}
		}
	}()
	if gate, ok := a.cfg.Kind.(gatedKind); ok {
		finish, refused := gate.Admit(a.ctx)
		if refused != nil {
			return nil, ErrStopped
		}
		defer func() { finish(err) }()
	}
	ctx, done := context.WithTimeout(a.ctx, runqueue.Extend(a.cfg.DialTimeout))
	defer done()
	conn, err := a.cfg.Kind.Dial(ctx, a.cfg.Local, a.cfg.Remote)
	if err != nil {
		return nil, cause.Brief(err)
	}
	if !a.adopt(conn) {
		return nil, ErrStopped
	}
	return a.join(conn)
}

func (a *attempt) join(conn Conn) (SessionLink, error) {
	ctx, done := context.WithTimeout(a.ctx, runqueue.Extend(a.cfg.HandshakeTimeout))
	defer done()
	// Killing the connection unblocks a handshake that ignores its context.
	stopKill := context.AfterFunc(ctx, conn.Kill)
	link, err := a.cfg.Joiner.Join(ctx, a.cfg.ID, a.generation, conn)
	killed := !stopKill()
	if err != nil {
		if killed && a.ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
			err = cause.New("no response to the handshake", context.DeadlineExceeded, err)
		}
		return nil, err
	}
	if !a.markJoined() {
		return nil, ErrStopped
	}
	if killed {
		return nil, cause.Reword(context.DeadlineExceeded, "the handshake timed out after %s", a.cfg.HandshakeTimeout)
	}
	return link, nil
}

// adopt stores conn. If the attempt has already ended, it closes conn and returns false.
func (a *attempt) adopt(conn Conn) bool {
	a.mu.Lock()
	ended := a.ended
	if !ended {
		a.conn = conn
	}
	a.mu.Unlock()
	if ended {
		conn.Kill()
		a.cfg.Track(conn.Close)
	}
	return !ended
}

// markJoined records that the session has joined the generation. If the attempt has already ended, it reports the generation lost and
// returns false.
func (a *attempt) markJoined() bool {
	a.mu.Lock()
	ended := a.ended
	a.joined = true
	a.mu.Unlock()
	if ended {
		a.cfg.Joiner.Lost(a.cfg.ID, a.generation, a.failure(ErrStopped))
	}
	return !ended
}

// run starts the connection's reader and writer, unless the attempt has ended. It reports whether it did.
func (a *attempt) run(link SessionLink, lost func(error)) bool {
	// The lock keeps Close from running first. That is safe because Run only starts goroutines, and sends no message.
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		return false
	}
	a.conn.Run(link, func(err error) {
		a.broken.Store(&err)
		lost(err)
	})
	return true
}

// connection returns the connection, or nil while the dial is in progress.
func (a *attempt) connection() Conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conn
}

// attach marks the attempt as attached, unless it has ended. It reports whether it did.
func (a *attempt) attach() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attached = !a.ended
	return a.attached
}

func (a *attempt) wasAttached() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.attached
}

func (a *attempt) hasEnded() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ended
}

// setLostBytes records how many bytes were in flight when the session fenced the generation.
func (a *attempt) setLostBytes(n uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inFlight = n
}

// lostBytes returns the bytes that were in flight when the attempt ended.
func (a *attempt) lostBytes() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.inFlight
}

// end aborts the dial or closes the connection, without waiting. Only the first call has an effect.
func (a *attempt) end(cause error) {
	a.mu.Lock()
	if a.ended {
		a.mu.Unlock()
		return
	}
	a.ended = true
	conn, joined := a.conn, a.joined
	a.mu.Unlock()

	a.cancel()
	if conn != nil {
		conn.Kill()
		a.cfg.Track(conn.Close)
	}
	if !joined {
		return
	}
	if v, ok := a.cfg.Joiner.Vitals(a.cfg.ID, a.generation); ok {
		a.mu.Lock()
		a.inFlight = v.InFlight
		a.mu.Unlock()
	}
	a.cfg.Joiner.Lost(a.cfg.ID, a.generation, cause)
}
