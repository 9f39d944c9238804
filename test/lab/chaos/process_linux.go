package main

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/test/internal/nodeproc"
)

const (
	// patience bounds the waits that the framework does not bound. It is longer than any outage in a script.
	patience = time.Minute
	// replyWait bounds the start and the stop of a child, and a call. It is longer than the waits inside a node.
	replyWait = 3 * patience
)

// childConfig selects the node of a child process. Without one, the child starts nodes only when a command asks for some.
type childConfig struct {
	Faults *faultsConfig
	Worker *workerConfig
}

// startChild runs in the child.
func startChild(s *nodeproc.Server, c childConfig) (string, error) {
	usageCommand.Handle(s, func(nodeproc.None) (usage, error) { return measureUsage() })
	switch {
	case c.Faults != nil:
		return startFaultsNode(s, *c.Faults)
	case c.Worker != nil:
		return startWorker(s, *c.Worker)
	}
	visitCommand.Handle(s, visit)
	meshCommand.Handle(s, formMesh)
	return "", nil
}

// process is the parent's handle of a child.
type process struct{ *nodeproc.Process }

func spawn(ctx context.Context, c childConfig, options nodeproc.Options) (*process, error) {
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	p, err := nodeproc.Start(ctx, c, options)
	if err != nil {
		return nil, err
	}
	return &process{p}, nil
}

// call runs a short command in a child.
func call[In, Out any](ctx context.Context, p *process, c nodeproc.Command[In, Out], argument In) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	return c.Call(ctx, p.Process, argument)
}

// stop returns an error unless the child shuts down cleanly.
func (p *process) stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	return p.Stop(ctx)
}

func (p *process) at(id string) *actor.PID { return actor.NewPID(p.Address, id) }

// host is an actor system with its node, in this process.
type host struct {
	system *actor.ActorSystem
	node   *actors.Node
}

func startHost(system *actor.ActorSystem, cfg actors.Config) (host, error) {
	node, err := actors.Start(system, cfg)
	if err != nil {
		return host{}, fmt.Errorf("a node at %v: %w", cfg.Rails, err)
	}
	return host{system, node}, nil
}

// shutdown ends the node within the limit, and then the system.
func (h host) shutdown(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := h.node.Shutdown(ctx)
	h.system.Shutdown()
	return err
}
