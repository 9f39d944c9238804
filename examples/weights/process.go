package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"

	"github.com/asynkron/protoactor-go/actor"
)

const anyPort = "127.0.0.1:0"

// silent leaves it to the demo to report the failures that it causes.
func silent(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }

// process runs a worker's node. It ends when its input does, so it does not outlive the demo.
type process struct {
	command *exec.Cmd
	in      io.WriteCloser
	address string
}

func startProcess(ctx context.Context, address string) (*process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &process{command: exec.CommandContext(ctx, program)}
	p.command.Env, p.command.Stderr = append(os.Environ(), workerVariable+"="+address), os.Stderr
	if p.in, err = p.command.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.command.Start(); err != nil {
		return nil, err
	}
	if _, err := fmt.Fscanln(out, &p.address); err != nil {
		return nil, fmt.Errorf("a worker has not printed its address: %w", err)
	}
	return p, nil
}

func (p *process) kill() {
	_ = p.command.Process.Kill() // it fails only if the process has ended
	_ = p.command.Wait()         // it reports the signal
}

func (p *process) stop() error { return errors.Join(p.in.Close(), p.command.Wait()) }
