package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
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
	fmt.Fprintf(&t.text, "%7.3f %s\n", time.Since(t.began).Seconds(), strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "; "))
}

func (t *trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// process is a node's process, with what its events have reported.
type process struct {
	*nodeproc.Process
	host *host

	mu sync.Mutex
	// mayEnd counts, for each peer, the restarts that no endpoint has ended for.
	mayEnd map[string]int
	// trouble lists the rails that have failed or never connected.
	trouble []string
	fault   error
}

func startProcess(h *host, cfg nodeConfig, t *trace) (p *process, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	p = &process{host: h, mayEnd: make(map[string]int)}
	listeners := []nodeproc.Listener{
		traceEvent.Listen(func(text string) { t.printf("  %v: %s", h, text) }),
		troubleEvent.Listen(p.addTrouble), endedEvent.Listen(p.endpointEnded), faultEvent.Listen(p.fail),
	}
	p.Process, err = nodeproc.Start(ctx, cfg, nodeproc.Options{Within: h.Do, Stderr: p, Unprivileged: h.index > 0, Listeners: listeners})
	return p, err
}

// kill ends the process, and returns the faults that it has reported.
func (p *process) kill() error {
	if p == nil {
		return nil
	}
	if p.Process != nil {
		p.Kill()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fault
}

// Write receives the standard error. Any output there is a crash or a report of the race detector.
func (p *process) Write(b []byte) (int, error) {
	p.fail("output: " + string(b))
	return len(b), nil
}

func (p *process) fail(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = errors.Join(p.fault, fmt.Errorf("node %v: %s", p.host, text))
}

func (p *process) addTrouble(event string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trouble = append(p.trouble, fmt.Sprintf("node %v: %s", p.host, event))
}

// takeTrouble returns the trouble since the previous call.
func (p *process) takeTrouble() (list []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list, p.trouble = p.trouble, nil
	return list
}

func (p *process) endpointEnded(peer string) {
	p.mu.Lock()
	p.mayEnd[peer]--
	unexpected := p.mayEnd[peer] < 0
	p.mu.Unlock()
	if unexpected {
		p.fail("the endpoint of a live peer ended: " + peer)
	}
}

func (p *process) expectEnd(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayEnd[peer]++
}

// ask runs a command that must not take long.
func ask[In, Out any](p *process, c nodeproc.Command[In, Out], argument In) (Out, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	result, err := c.Call(ctx, p.Process, argument)
	if err != nil {
		err = fmt.Errorf("node %v: %w", p.host, err)
	}
	return result, err
}

// tell runs a command that has no result.
func tell[In any](p *process, c nodeproc.Command[In, nodeproc.None], argument In) error {
	_, err := ask(p, c, argument)
	return err
}
