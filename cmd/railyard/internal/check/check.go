// Package check is `railyard check`: it joins a node as a peer, and tests every path between the two hosts.
package check

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/cmd/railyard/internal/perf"
	"railyard/endpoint"
	"railyard/rail"
)

// Options of a check.
type Options struct {
	// Address is that of any running node; several are separated by commas.
	Address string
	Rails   []rail.Binding
	Secret  []byte
	TLS     *tls.Config
}

const (
	connectWait = 5 * time.Second
	railsWait   = time.Second
)

// Run connects to the node and checks the paths to it.
func Run(ctx context.Context, o Options) (endpoint.PathReport, error) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	defer system.Shutdown()
	node, err := actors.Start(system, actors.Config{Name: "railyard check", Rails: o.Rails, Secret: o.Secret, TLS: o.TLS,
		RequireTLS: o.TLS != nil, Insecure: o.TLS == nil}) // it serves nothing, and must be able to check an open node
	if err != nil {
		return endpoint.PathReport{}, err
	}
	defer func() {
		ctx, done := context.WithTimeout(context.Background(), time.Second)
		defer done()
		_ = node.Shutdown(ctx) // it has nothing to deliver
	}()
	connecting, done := context.WithTimeout(ctx, connectWait)
	defer done()
	e, err := node.Connect(connecting, o.Address)
	if err != nil {
		if advice := perf.CredentialsError(err, o.Address, o.Secret); advice != nil {
			return endpoint.PathReport{}, advice
		}
		return endpoint.PathReport{}, fmt.Errorf("%w; the check needs a session with any node, such as `railyard perf serve`", err)
	}
	// Let the rails come up first, so that the ARP caches are as an application would have them.
	for end := time.Now().Add(railsWait); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if !slices.ContainsFunc(e.Rails(), func(r rail.Status) bool { return r.State == rail.Connecting }) {
			break
		}
	}
	return e.CheckPaths(ctx)
}

// ErrNotRedundant is the outcome of a check that found a single point of failure.
var ErrNotRedundant = errors.New("no redundancy: one failed NIC can cut the hosts off")

// ErrUndecided is the outcome of a check whose paths are redundant only if virtual interfaces run over different NICs.
var ErrUndecided = errors.New("redundancy is unknown: a virtual interface cannot be followed to its NIC")

// Verdict returns nil if the report shows that the loss of any one NIC is survived.
func Verdict(r endpoint.PathReport) error {
	switch {
	case r.Redundant:
		return nil
	case undecided(r):
		return ErrUndecided
	}
	return ErrNotRedundant
}

func undecided(r endpoint.PathReport) bool {
	return !r.Redundant && len(r.Local.Critical)+len(r.Remote.Critical) == 0 && len(r.Local.Unknown)+len(r.Remote.Unknown) > 0
}
