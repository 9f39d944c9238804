package rail

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"

	"railyard/supervision"
	"railyard/wire"
)

// line is one generation's hold on the outside: a dial in progress, then its connection. The transport works with
// it, the rail may end it at any time, and so may the goroutine that dials.
//
// Invariant: ended only becomes true, and whoever makes it so kills the connection, has it closed, and reports
// the generation Lost if it was linked. Whoever comes later finds it ended and does the part that is left.
type attempt struct {
	cfg        *Config
	generation wire.Generation
	// ctx ends with the line: it stops a dial or handshake in progress.
	ctx    context.Context
	cancel context.CancelFunc

	mu sync.Mutex
	// Owner of the rest: mu.
	conn Conn
	// linked: the session counts on exactly one Lost.
	joined, ended bool
	// attached is set before the session gets the connection, and so before it can assign work to it.
	attached bool
	// inFlight are the bytes that were not acknowledged when the line ended.
	inFlight uint64
}

func newAttempt(cfg *Config, g wire.Generation) *attempt {
	ctx, cancel := context.WithCancel(context.Background())
	return &attempt{cfg: cfg, generation: g, ctx: ctx, cancel: cancel}
}

// acceptedLine is for a generation whose handshake is done.
func acceptedAttempt(cfg *Config, m *Accepted) *attempt {
	a := newAttempt(cfg, m.Generation)
	a.conn, a.joined = m.Conn, true
	return a
}

// known is what can be said of any failure of this line. Only a linked one has lost a generation.
func (a *attempt) describe() supervision.Failure {
	f := supervision.Failure{Rail: fmt.Sprint(a.cfg.ID), Local: a.cfg.Local, Remote: a.cfg.Remote}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.joined {
		f.Generation = uint64(a.generation)
	}
	return f
}

// failure is err as this line's failure.
func (a *attempt) failure(err error) *supervision.Failure {
	f := a.describe()
	f.Class, f.Err, f.At = Classify(err), err, a.cfg.Clock()
	return &f
}

// dial makes the connection and does the handshake. It blocks, and ends within the two timeouts or with the line. The
// link is that of a joined generation, of which the line takes care from then on.
func (a *attempt) dial() (link Link, err error) {
	defer func() {
		if value := recover(); value != nil {
			link, err = nil, &PanicError{Value: value, Stack: debug.Stack()}
		}
	}()
	ctx, done := context.WithTimeout(a.ctx, a.cfg.DialTimeout)
	defer done()
	conn, err := a.cfg.Kind.Dial(ctx, a.cfg.Local, a.cfg.Remote)
	if err != nil {
		return nil, fmt.Errorf("rail: cannot connect: %w", err)
	}
	if !a.adopt(conn) {
		return nil, ErrStopped
	}
	return a.join(conn)
}

func (a *attempt) join(conn Conn) (Link, error) {
	ctx, done := context.WithTimeout(a.ctx, a.cfg.HandshakeTimeout)
	defer done()
	// A handshake that ignores its context is woken by the death of its connection.
	stopKill := context.AfterFunc(ctx, conn.Kill)
	link, err := a.cfg.Joiner.Join(ctx, a.cfg.ID, a.generation, conn)
	killed := !stopKill()
	if err != nil {
		if killed && a.ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w (%w)", err, context.DeadlineExceeded)
		}
		return nil, fmt.Errorf("rail: handshake with %s failed: %w", a.cfg.Remote, err)
	}
	if !a.markJoined() {
		return nil, ErrStopped
	}
	if killed {
		return nil, fmt.Errorf("rail: handshake with %s timed out after %s: %w",
			a.cfg.Remote, a.cfg.HandshakeTimeout, context.DeadlineExceeded)
	}
	return link, nil
}

// hold takes conn over; false: the line has ended, and conn with it.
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

// confirm notes that the session has joined the generation; false: the line has ended, and the session knows.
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

// run starts the pump; false: the line has ended.
func (a *attempt) run(link Link, lost func(error)) bool {
	// Under the lock, so that Close cannot come between: Run only starts goroutines, and sends nothing.
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		return false
	}
	a.conn.Run(link, lost)
	return true
}

// connection is what the line holds; nil: nothing yet.
func (a *attempt) connection() Conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conn
}

// attach marks the line as attached, unless it has ended. It reports whether it did.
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

// lost notes how many bytes were in flight when the session fenced the generation.
func (a *attempt) setLostBytes(n uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inFlight = n
}

// loss gives the bytes in flight when the line ended.
func (a *attempt) lostBytes() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.inFlight
}

// end ends the line, once; cause is why. It does not wait.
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
