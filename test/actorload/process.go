package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/internal/child"
	"railyard/rail"
)

// patience bounds waits for one answer. It is no expectation of speed.
const patience = time.Minute

// host is an actor system on the network.
type host struct {
	system *actor.ActorSystem
	node   *actors.Node
}

// start puts a node on two rails, the first of them at address. folder has the files of its TLS; empty: it has a secret.
func start(address, folder string) (host, error) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.DiscardHandler)
	}))
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP(address), rail.TCP("127.0.0.1:0")}}
	cfg.Kinds = map[string]*actor.Props{"echo": actor.PropsFromFunc(echo)}
	if folder == "" {
		cfg.Secret = []byte("for this load only")
	} else {
		paths := pathsIn(folder)
		var err error
		if cfg.TLS, err = actors.TLSFiles(paths); err != nil {
			return host{}, err
		}
		cfg.RequireTLS = true
	}
	node, err := actors.Start(system, cfg)
	if err != nil {
		return host{}, fmt.Errorf("a node at %s: %w", address, err)
	}
	return host{system, node}, nil
}

// end says goodbye.
func (h host) end() error {
	ctx, done := context.WithTimeout(context.Background(), patience)
	defer done()
	err := h.node.Shutdown(ctx)
	h.system.Shutdown()
	return err
}

// ask gives an actor's answer. ctx: when nobody waits any more.
func (h host) ask(ctx context.Context, to *actor.PID, question any) (any, error) {
	limit := time.Hour
	if at, ok := ctx.Deadline(); ok {
		limit = time.Until(at)
	}
	future := h.system.Root.RequestFuture(to, question, limit)
	answer, err := future.Result()
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", to, err)
	}
	return answer, nil
}

// process is a node in a process of its own.
type process struct {
	*child.Process
	address string
}

// spawn starts one at address.
func spawn(address, folder string) (*process, error) {
	p, err := child.Start([]string{nodeWord, address, folder}, os.Stderr)
	if err != nil {
		return nil, err
	}
	line := make(chan string, 1)
	go func() {
		text, _ := bufio.NewReader(p.Out).ReadString('\n') // what is missing shows below
		line <- text
	}()
	select {
	case text := <-line:
		where, ok := strings.CutPrefix(strings.TrimSpace(text), readyWord)
		if !ok {
			p.Kill()
			return nil, fmt.Errorf("a node at %s says %q, and not that it is ready", address, text)
		}
		return &process{p, where}, nil
	case <-time.After(patience):
		p.Kill()
		return nil, fmt.Errorf("a node at %s does not say that it is ready", address)
	}
}

func (p *process) at(id string) *actor.PID { return actor.NewPID(p.address, id) }

// stage is the node of this process, and others.
type stage struct {
	host
	others []*process
}

// enter starts this process's node and n others.
func enter(n int, folder string) (*stage, error) {
	own, err := start("127.0.0.1:0", folder)
	if err != nil {
		return nil, err
	}
	s := &stage{host: own}
	for range n {
		p, err := spawn("127.0.0.1:0", folder)
		if err != nil {
			return nil, errors.Join(err, s.leave())
		}
		s.others = append(s.others, p)
	}
	return s, nil
}

// leave ends all.
func (s *stage) leave() error {
	var errs []error
	for _, p := range s.others {
		errs = append(errs, p.End())
	}
	return errors.Join(append(errs, s.end())...)
}

// resident is how much memory a process has now, and has had at most, in bytes.
func resident(pid int) (now, most uint64, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0, fmt.Errorf("the memory of process %d: %w", pid, err)
	}
	for _, f := range []struct {
		name string
		to   *uint64
	}{{"VmRSS:", &now}, {"VmHWM:", &most}} {
		_, rest, _ := strings.Cut(string(b), f.name)
		if _, err := fmt.Sscan(rest, f.to); err != nil {
			return 0, 0, fmt.Errorf("the memory of process %d: no %s: %w", pid, f.name, err)
		}
		*f.to <<= 10
	}
	return now, most, nil
}

// processor is the time that processors have worked for a process.
func processor(pid int) (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("the processor time of process %d: %w", pid, err)
	}
	fields := strings.Fields(string(b)[strings.LastIndexByte(string(b), ')')+1:])
	var user, system int // in hundredths of a second
	if len(fields) < 13 {
		return 0, fmt.Errorf("the processor time of process %d is not in %q", pid, b)
	}
	if _, err := fmt.Sscan(fields[11]+" "+fields[12], &user, &system); err != nil {
		return 0, fmt.Errorf("the processor time of process %d: %w", pid, err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond, nil
}
