package durable

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/rma"
)

const (
	defaultPatience = time.Minute
	// The pause between two attempts doubles from firstPause to lastPause.
	firstPause = 4 * time.Millisecond
	lastPause  = time.Second
	maxKey     = 1024
)

var (
	errNoCluster = fmt.Errorf("%w: the node is in no cluster (call Host.Join, or membership.Join in a client)", ErrConfig)
	errTooOld    = errors.New("the request is older than Host.Keep, so its receipt may have been deleted")
)

type rawJSON = jsontext.Value

// request is what a grain gets. Members of different releases share a cluster, so only add fields.
type request struct {
	// ID names the receipt of a call. A request without one wakes the grain for its work that is due by now, or by Born.
	ID string
	// Keyed means that the ID stands for the caller's own key.
	Keyed bool
	// Born is when the call has begun, in Unix microseconds. Safety does not depend on the clock, but only on its staying the same.
	Born int64
	Type string
	Body rawJSON
}

// outcome is a call's final answer.
type outcome struct {
	Reply  rawJSON
	Errors []string
}

// answer is what a grain responds.
type answer struct {
	Outcome outcome
	// Again says why there is no outcome yet. Unsure means that this attempt may take effect all the same.
	Again  []string
	Unsure bool
	// Floor refuses a request that was born no later.
	Floor int64
}

// Ask calls a grain, and repeats the request until it has an answer. The request takes effect exactly once. Without a deadline, ctx gets
// one of a minute. Test the error in this order:
//
//   - An [*Error] is the grain's final answer.
//   - After rma.ErrOutcomeUnknown the request may have taken effect, or may still. Only [Kind.AskOnce] can be repeated safely then.
//   - After any other error it has not, and never will.
func (k *Kind[S]) Ask[R any](ctx context.Context, n *actors.Node, identity string, m Message[S, R]) (R, error) {
	return k.ask(ctx, n, identity, request{}, m)
}

// AskOnce is [Kind.Ask] with a key of the caller's, such as an HTTP idempotency key, of up to 1,024 bytes. Each further call of that grain
// with the key gets the first answer, or [ErrKeyReused] if its message differs. The grain keeps the key until it is deleted, or for
// [Kind.KeepKeys]. A view ignores it.
func (k *Kind[S]) AskOnce[R any](ctx context.Context, n *actors.Node, identity, key string, m Message[S, R]) (reply R, _ error) {
	switch {
	case key == "":
		return reply, fmt.Errorf("durable: %w: the key is empty", rma.ErrMalformed)
	case len(key) > maxKey:
		return reply, fmt.Errorf("durable: %w: the key has %d bytes, and the limit is %d", rma.ErrTooLarge, len(key), maxKey)
	}
	return k.ask(ctx, n, identity, request{ID: "key:" + digestOf(key), Keyed: true}, m)
}

func (k *Kind[S]) ask[R any](ctx context.Context, n *actors.Node, identity string, r request, m Message[S, R]) (reply R, _ error) {
	name, nameErr := k.grain(identity)
	var err error
	if r.Type, r.Body, err = k.pack(m); err != nil || nameErr != nil {
		return reply, errors.Join(nameErr, err)
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultPatience)
		defer cancel()
	}
	o, err := call(ctx, n, name, r)
	if err != nil {
		return reply, err
	}
	if len(o.Errors) > 0 {
		return reply, &Error{o.Errors}
	}
	if err := json.Unmarshal(o.Reply, &reply, durations); err != nil { // it has taken effect, so a newer release's fields are no fault
		return reply, fmt.Errorf("%w: %w: %w", rma.ErrOutcomeUnknown, actors.ErrBadReply, err)
	}
	return reply, nil
}

// bear dates a request. Receipts sort by their age, which keeps a database's writes together.
func (r *request) bear(born int64) {
	if r.Born = born; !r.Keyed {
		r.ID = fmt.Sprintf("%013x%016x", born, rand.Uint64())
	}
}

// call repeats a request until the grain has answered it.
func call(ctx context.Context, n *actors.Node, name string, r request) (outcome, error) {
	r.bear(time.Now().UnixMicro())
	unsure := false
	var reason error
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		a, err := attempt(ctx, n, name, r)
		unsure = unsure || a.Unsure || errors.Is(err, rma.ErrOutcomeUnknown)
		switch {
		case err != nil && ctx.Err() != nil && reason != nil: // the last reason says more than the deadline
		case err != nil && !mayPass(err, unsure):
			return outcome{}, unanswered(name, unsure, err)
		case err != nil:
			reason = err
		case a.Floor != 0 && unsure:
			return outcome{}, unanswered(name, unsure, errTooOld)
		case a.Floor != 0: // this clock is far behind, and no copy of the request is left
			r.bear(a.Floor + 1)
			reason = errTooOld
		case len(a.Again) > 0:
			reason = lastReason{a.Again}
		default:
			return a.Outcome, nil
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-ctx.Done():
			return outcome{}, unanswered(name, unsure, fmt.Errorf("%w; the last attempt: %w", ctx.Err(), reason))
		case <-n.Done():
			return outcome{}, unanswered(name, unsure, fmt.Errorf("%w; the last attempt: %w", rma.ErrShutdown, reason))
		}
	}
}

// mayPass reports whether an attempt's error is worth another. grain.Ask has already waited for a grain that moves.
func mayPass(err error, unsure bool) bool {
	return !errors.Is(err, rma.ErrShutdown) && (unsure || errors.Is(err, actors.ErrOverloaded) || errors.Is(err, rma.ErrWindowFull))
}

func unanswered(name string, unsure bool, err error) error {
	if unsure && !errors.Is(err, rma.ErrOutcomeUnknown) {
		return fmt.Errorf("durable grain %q: %w: %w", name, rma.ErrOutcomeUnknown, err)
	}
	return fmt.Errorf("durable grain %q: %w", name, err)
}

// attempt sends a request once.
func attempt(ctx context.Context, n *actors.Node, name string, r request) (a answer, _ error) {
	c := clusterOf(n)
	if c == nil {
		return a, errNoCluster
	}
	kind, identity, _ := strings.Cut(name, "/")
	data, err := grain.Ask[[]byte](ctx, n, c, identity, kind, encodeOwn(&r))
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(data, &a); err != nil {
		return a, fmt.Errorf("%w: %w: %w", rma.ErrOutcomeUnknown, actors.ErrBadReply, err)
	}
	return a, nil
}

// clusterOf is cluster.GetCluster without its panic.
func clusterOf(n *actors.Node) *cluster.Cluster {
	if n == nil || n.ActorSystem() == nil {
		return nil
	}
	c, _ := n.ActorSystem().Extensions.Get((*cluster.Cluster)(nil).ExtensionID()).(*cluster.Cluster)
	return c
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:18])
}
