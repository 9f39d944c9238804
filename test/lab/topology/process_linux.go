package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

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

// process is a node process as the run sees it.
type process struct {
	*lab.Process
	name    rune
	trace   *trace
	stdin   *os.File
	answers chan *status

	mu      sync.Mutex
	partial []byte
	// verified is when the last verified round began.
	verified time.Time
	// mayEnd counts the restarts of the peer that no endpoint has ended for.
	mayEnd int
	fault  error
}

func (p *process) start(ns *lab.Namespace, cfg nodeConfig) error {
	in, stdin, err := os.Pipe()
	if err != nil {
		return err
	}
	defer in.Close()
	p.stdin, p.answers = stdin, make(chan *status, 1)
	args := []string{nodeArgument, string(must(json.Marshal(cfg)))}
	if p.Process, err = ns.Start(lab.Command{Path: "/proc/self/exe", Args: args, Stdin: in, Stdout: p, Stderr: p}); err != nil {
		return err
	}
	_, err = p.ask("ping")
	return err
}

func (p *process) kill() {
	if p != nil && p.Process != nil {
		p.Kill()
		p.stdin.Close()
	}
}

// Write takes the process's output.
func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	lines := bytes.Split(append(p.partial, b...), []byte("\n"))
	p.partial = lines[len(lines)-1]
	for _, text := range lines[:len(lines)-1] {
		var l line
		if json.Unmarshal(text, &l) != nil { // a crash, or a report of the race detector
			l.Fault = "output: " + string(text)
		}
		if l.Ended {
			if p.mayEnd--; p.mayEnd < 0 {
				l.Fault = "the endpoint of a live peer ended: " + l.Event
			}
		}
		switch {
		case l.Fault != "":
			p.fault = errors.Join(p.fault, fmt.Errorf("node %c: %s", p.name, l.Fault))
		case l.Answer != nil:
			p.answers <- l.Answer
		case l.Event != "":
			p.trace.printf("  %c: %s", p.name, l.Event)
		default:
			p.verified = l.Verified
		}
	}
	return len(b), nil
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

func (p *process) ask(command string) (*status, error) {
	fmt.Fprintln(p.stdin, command)
	select {
	case s := <-p.answers:
		return s, nil
	case <-p.Ended():
	case <-time.After(patience):
	}
	return nil, fmt.Errorf("node %c did not answer %q", p.name, command)
}
