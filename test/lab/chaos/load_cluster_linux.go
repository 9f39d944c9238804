package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// start starts a node with two rails, the first at address. It uses the TLS files in folder, or a secret if folder is empty.
func start(address, folder string) (host, error) {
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
	return startHost(actor.NewActorSystem(nodeproc.Quiet()), cfg)
}

// ask returns an actor's reply. Only the deadline of ctx applies.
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

func spawnWorker(address, folder string) (*process, error) {
	return spawn(context.Background(), childConfig{Worker: &workerConfig{Address: address, Folder: folder}}, nodeproc.Options{})
}

// cluster is this process's node and its child processes.
type cluster struct {
	host
	others []*process
}

// newCluster starts this process's node and n children.
func newCluster(n int, folder string) (*cluster, error) {
	own, err := start("127.0.0.1:0", folder)
	if err != nil {
		return nil, err
	}
	s := &cluster{host: own}
	for range n {
		p, err := spawnWorker("127.0.0.1:0", folder)
		if err != nil {
			return nil, errors.Join(err, s.stop())
		}
		s.others = append(s.others, p)
	}
	return s, nil
}

func (s *cluster) stop() error {
	var errs []error
	for _, p := range s.others {
		errs = append(errs, p.stop(context.Background()))
	}
	return errors.Join(append(errs, s.shutdown(patience))...)
}
