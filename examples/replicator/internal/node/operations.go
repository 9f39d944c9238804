package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/control"
	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/replica"
)

// Resign hands the roles of primary and Raft leader to another member, if this node has them. Call it before a planned Close.
func (n *Node) Resign(ctx context.Context) error { return n.member.Resign(ctx) }

// serveOperation handles control.Path.
func (n *Node) serveOperation(w http.ResponseWriter, r *http.Request) {
	var q control.Request
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	send := func(e control.Event) { // if the caller has gone, the request's context ends
		_ = json.NewEncoder(w).Encode(e)
		_ = http.NewResponseController(w).Flush()
	}
	result := n.operate(r.Context(), q, func(p member.Progress) { send(control.Event{Progress: &p}) })
	send(control.Event{Result: &result})
}

// operate runs an operation and logs its result.
func (n *Node) operate(ctx context.Context, q control.Request, progress func(member.Progress)) control.Result {
	if q.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, q.Timeout)
		defer cancel()
	}
	r, err := n.dispatch(ctx, q, progress)
	if err != nil {
		r = control.Failure(err)
	}
	roster := n.council.Roster()
	r.Primary, r.Members, r.Size = cmp.Or(r.Primary, roster.Primary), roster.Members, n.store.Size()
	n.log.Info("operation ended", zap.String("kind", q.Kind), zap.String("outcome", string(r.Outcome)), zap.String("result", r.Message))
	return r
}

func (n *Node) dispatch(ctx context.Context, q control.Request, progress func(member.Progress)) (control.Result, error) {
	ok := func(format string, args ...any) control.Result {
		return control.Result{Outcome: control.OK, Message: fmt.Sprintf(format, args...)}
	}
	switch q.Kind {
	case control.Handover:
		primary, err := n.member.Handover(ctx, q.Member)
		r := ok("%s is the primary", primary)
		r.Primary = primary
		return r, err
	case control.Add:
		return ok("%s is a member and in sync", q.Member), n.member.Add(ctx, q.Member, progress)
	case control.Remove:
		err := n.member.Remove(ctx, q.Member, progress)
		left := slices.DeleteFunc(slices.Clone(n.council.Roster().Members), func(m replica.Name) bool { return m == q.Member })
		return ok("%s is not a member any more; stop it. Copies left: %d", q.Member, len(left)), err
	case control.Evict:
		return ok("client %s cannot write any more; new clients of its node need `replicator admit`", q.Client), n.evict(ctx, q.Client)
	case control.Admit:
		return ok("%s takes the writes of new clients", q.Member), n.member.Admit(ctx, q.Member)
	case control.Replace:
		return ok("%s has replaced %s; stop the old node", q.With, q.Member), n.member.Replace(ctx, q.Member, q.With, progress)
	case control.Grow:
		return ok("the size is %s; clients see it when they reconnect", new(Bytes(q.Size))), n.member.Grow(ctx, uint64(q.Size), progress)
	case control.Verify:
		c, err := n.member.Compare(ctx, progress)
		return summarize(c), err
	}
	return control.Result{}, fmt.Errorf("%w: the running node does not know the operation %q", member.ErrRefused, q.Kind)
}

func summarize(c member.Comparison) control.Result {
	r := control.Result{Outcome: control.OK, Message: fmt.Sprintf("compared %d extents", c.Extents), Verify: &c}
	for _, m := range c.Members {
		if m.Complete {
			r.Message += fmt.Sprintf("; %s: %d repaired", m.Name, m.Repaired)
			continue
		}
		r.Outcome = control.Incomplete
		r.Message += fmt.Sprintf("; %s: not compared (unreachable, resyncing or alone)", m.Name)
	}
	if c.Unrecoverable > 0 {
		r.Outcome = control.Damaged
		r.Message += fmt.Sprintf("; %d extents have blocks without a good copy (`replicator scrub` lists them)", c.Unrecoverable)
	}
	return r
}

// startVerify asks verifyInBackground for a run, for callers that do not wait for the result.
func (n *Node) startVerify() {
	select {
	case n.verify <- struct{}{}:
	default:
	}
}

func (n *Node) verifyInBackground() {
	for {
		select {
		case <-n.verify:
			n.operate(n.ctx, control.Request{Kind: control.Verify}, nil)
		case <-n.ctx.Done():
			return
		}
	}
}
