package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
)

// process is another member. It ends when its input does, so it does not outlive the demo.
type process struct {
	command *exec.Cmd
	in      io.WriteCloser
	out     io.Reader
	address string
}

func startProcess(ctx context.Context, s settings) (*process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	argument, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	p := &process{command: exec.CommandContext(ctx, program, string(argument))}
	p.command.Stderr = os.Stderr
	if p.in, err = p.command.StdinPipe(); err != nil {
		return nil, err
	}
	if p.out, err = p.command.StdoutPipe(); err != nil {
		return nil, err
	}
	return p, p.command.Start()
}

// awaitReady reads the member's address.
func (p *process) awaitReady() error {
	for lines := bufio.NewScanner(p.out); lines.Scan(); {
		if address, ok := strings.CutPrefix(lines.Text(), readyPrefix); ok {
			p.address = address
			return nil
		}
	}
	return errors.New("a member has ended before it was ready")
}

func (p *process) kill() {
	_ = p.command.Process.Kill() // it fails only if the process has ended
	_ = p.command.Wait()         // it reports the signal
}

// stop makes the member leave the cluster.
func (p *process) stop() error { return errors.Join(p.in.Close(), p.command.Wait()) }
