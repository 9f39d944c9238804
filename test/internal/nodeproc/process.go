package nodeproc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"

	"railyard/internal/support/child"
)

// ErrExited is returned by a call that the child's exit left without a reply.
var ErrExited = errors.New("the node process has exited")

// Options are the optional settings of a child.
type Options struct {
	// Within runs the function that creates the process, for example on a thread in another network namespace.
	Within func(create func() error) error
	// Program is the file of another build of this program, which the child runs instead.
	Program string
	// Unprivileged makes the child of a root process run as an ordinary user, as nodes do in production.
	Unprivileged bool
	// Stderr receives the child's log and panics. The default is the parent's standard error.
	Stderr io.Writer
	// Listeners receive the child's events. An event without a listener is dropped.
	Listeners []Listener
}

// Process is the parent's handle of a child. The parent must call Stop or Kill.
type Process struct {
	// Address is the address of the child's node.
	Address string

	child     *child.Process
	listeners []Listener
	drained   chan struct{} // closed when all output of the child has been handled
	readErr   error         // valid once drained is closed

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]chan reply
}

// Start creates a child, and waits until it has started its node from the configuration.
func Start[Config any](ctx context.Context, config Config, o Options) (*Process, error) {
	p := &Process{listeners: o.Listeners, drained: make(chan struct{}), pending: make(map[uint64]chan reply)}
	if o.Stderr == nil {
		o.Stderr = os.Stderr
	}
	if o.Within == nil {
		o.Within = func(create func() error) error { return create() }
	}
	args := []string{childArgument}
	if o.Unprivileged {
		args = append(args, unprivilegedArgument)
	}
	err := o.Within(func() (err error) {
		p.child, err = child.Program{Path: o.Program, Args: args, Stderr: o.Stderr}.Start()
		return err
	})
	if err != nil {
		return nil, err
	}
	go p.read()
	if p.Address, err = Command[Config, string](startCommand).Call(ctx, p, config); err != nil {
		p.Kill()
		return nil, err
	}
	return p, nil
}

// read passes each reply to its caller and each event to its listener, until the child's output ends.
func (p *Process) read() {
	defer close(p.drained)
	replies := json.NewDecoder(p.child.Out)
	for p.readErr == nil {
		var r reply
		p.readErr = replies.Decode(&r)
		if p.readErr != nil {
			return
		}
		if r.ID == 0 {
			p.readErr = p.notify(r.Value)
			continue
		}
		p.mu.Lock()
		caller := p.pending[r.ID]
		p.mu.Unlock()
		if caller != nil {
			caller <- r
		}
	}
}

func (p *Process) notify(encoded json.RawMessage) error {
	var e event
	if err := json.Unmarshal(encoded, &e); err != nil {
		return err
	}
	for _, l := range p.listeners {
		if l.name == e.Name {
			return l.receive(e.Value)
		}
	}
	return nil
}

func (p *Process) call(ctx context.Context, command string, argument json.RawMessage) (json.RawMessage, error) {
	replied := make(chan reply, 1)
	p.mu.Lock()
	p.lastID++
	id := p.lastID
	p.pending[id] = replied
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.pending, id)
	}()
	// Encode writes once, and a file serializes its writes, so concurrent requests do not mix.
	if err := json.NewEncoder(p.child.In).Encode(request{id, command, argument}); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrExited, err)
	}
	var r reply
	select {
	case r = <-replied:
	case <-ctx.Done():
		return nil, fmt.Errorf("no reply: %w", context.Cause(ctx))
	case <-p.drained:
		if len(replied) == 0 {
			return nil, fmt.Errorf("%w: %w", ErrExited, p.readErr)
		}
		r = <-replied
	}
	if r.Error != "" {
		return nil, errors.New(r.Error)
	}
	return r.Value, nil
}

// PID returns the child's process id.
func (p *Process) PID() int { return p.child.PID() }

// Pause freezes the child with SIGSTOP. Calls wait until Resume.
func (p *Process) Pause() error { return p.child.Signal(syscall.SIGSTOP) }

// Resume continues a paused child.
func (p *Process) Resume() error { return p.child.Signal(syscall.SIGCONT) }

// Kill ends the child with SIGKILL. When it returns, the listeners have seen all of the child's events. It may be called again.
func (p *Process) Kill() {
	_ = p.child.Signal(syscall.SIGKILL) // fails only if it has exited already
	<-p.drained
	p.child.Kill()
}

// Stop closes the child's input, and waits until it has run OnStop and exited. If ctx ends first, it kills the child.
// It returns an error unless the exit status is 0.
func (p *Process) Stop(ctx context.Context) error {
	_ = p.child.In.Close()
	select {
	case <-p.drained:
	case <-ctx.Done():
		p.Kill()
	}
	return p.child.End()
}
