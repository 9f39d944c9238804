package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/test/internal/nodeproc"
)

// churnResult has the live heaps of the client and the server, after a tenth of the short-lived actors and after all.
type churnResult struct {
	actors      int
	early, late [2]uint64
}

const (
	churnLimit   = 20 << 20
	churnCallers = 64
)

func (c *churnResult) rows() []row {
	list := []row{figure("actors spawned, asked once and stopped", fmt.Sprint(c.actors))}
	for i, who := range []string{"client", "server"} {
		what := fmt.Sprintf("%s heap: %s after %d, %s at the end; difference", who, mib(c.early[i]), c.actors/10, mib(c.late[i]))
		list = append(list, below(what, max(c.early[i], c.late[i])-min(c.early[i], c.late[i]), churnLimit, mib))
	}
	return list
}

func churn(ctx context.Context, n counts) (c *churnResult, err error) {
	s, err := newCluster(1, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	c = &churnResult{actors: n.shortLived}
	if c.early, err = s.churn(ctx, c.actors/10); err == nil {
		c.late, err = s.churn(ctx, c.actors-c.actors/10)
	}
	return c, err
}

// churn runs n short-lived actors at the other node, and returns both live heaps.
func (s *cluster) churn(ctx context.Context, n int) (heaps [2]uint64, err error) {
	var begun atomic.Int64
	var callers sync.WaitGroup
	errs, server, root := make([]error, churnCallers), s.others[0], s.system.Root
	for i := range errs {
		callers.Go(func() {
			for errs[i] == nil && begun.Add(1) <= int64(n) {
				var pid *actor.PID
				if pid, errs[i] = s.node.Spawn(ctx, server.Address, "echo"); errs[i] == nil {
					errs[i] = errors.Join(root.RequestFuture(pid, wrapperspb.Bool(true), patience).Wait(), root.StopFuture(pid).Wait())
				}
			}
		})
	}
	callers.Wait()
	theirs, errTheirs := call(ctx, server, usageCommand, nodeproc.None{})
	ours, errOurs := measureUsage()
	return [2]uint64{ours.Heap, theirs.Heap}, errors.Join(errors.Join(errs...), errTheirs, errOurs)
}
