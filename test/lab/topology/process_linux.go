package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// trace is the log of one run.
type trace struct {
	began time.Time
	mu    sync.Mutex
	text  strings.Builder
}

func (t *trace) printf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(&t.text, "%7.3f %s\n", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
}

func (t *trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// process is a node's process, with what its events have reported.
type process struct {
	*nodeproc.Process
	name rune

	mu sync.Mutex
	// verified is when the last verified round began.
	verified time.Time
	// mayEnd counts the restarts of the peer that no endpoint has ended for.
	mayEnd int
	fault  error
}

func (p *process) start(ns *lab.Namespace, cfg nodeConfig, t *trace) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	p.Process, err = nodeproc.Start(ctx, cfg, nodeproc.Options{Within: ns.Do, Stderr: p, Listeners: []nodeproc.Listener{
		traceEvent.Listen(func(text string) { t.printf("  %c: %s", p.name, text) }),
		verifiedEvent.Listen(p.setVerified), endedEvent.Listen(p.endpointEnded), faultEvent.Listen(p.fail),
	}})
	return err
}

func (p *process) kill() {
	if p != nil && p.Process != nil {
		p.Kill()
	}
}

// Write receives the standard error. Any output there is a crash or a report of the race detector.
func (p *process) Write(b []byte) (int, error) {
	p.fail("output: " + string(b))
	return len(b), nil
}

func (p *process) fail(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = errors.Join(p.fault, fmt.Errorf("node %c: %s", p.name, text))
}

func (p *process) setVerified(began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.verified = began
}

func (p *process) endpointEnded(event string) {
	p.mu.Lock()
	p.mayEnd--
	unexpected := p.mayEnd < 0
	p.mu.Unlock()
	if unexpected {
		p.fail("the endpoint of a live peer ended: " + event)
	}
}

func (p *process) state() (verified time.Time, fault error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.verified, p.fault
}

func (p *process) expectEnd() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayEnd++
}

func (p *process) ask(c nodeproc.Command[nodeproc.None, status]) (status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	s, err := c.Call(ctx, p.Process, nodeproc.None{})
	if err != nil {
		err = fmt.Errorf("node %c: %w", p.name, err)
	}
	return s, err
}
