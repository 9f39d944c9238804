package actors

import (
	"context"
	"errors"
	"fmt"

	"railyard/snapshot"
)

// ErrNotFailing means that the node knows no failing message or reminder with an ID. It may have succeeded meanwhile.
var ErrNotFailing = errors.New("no message or reminder with that ID is failing")

// StoreMonitor is a store as its operator sees it. Package durable has one. It must be safe for concurrent use.
type StoreMonitor interface {
	// Status must not block.
	Status() snapshot.Store
	// Drop removes the failing message or reminder with that ID for good, or returns [ErrNotFailing].
	Drop(ctx context.Context, id string) error
}

// Monitor shows a store in the node's snapshots, metrics and dashboard, in place of any earlier one. The node is not ready while the store
// is unusable. durable.Host.Join calls it.
func (n *Node) Monitor(m StoreMonitor) { n.store.Store(&m) }

// Drop removes a failing message or reminder of a durable grain for good. The ID is from [snapshot.Store.Failures]. The sender's later
// messages then go on.
func (n *Node) Drop(ctx context.Context, id string) error {
	if m := n.store.Load(); m != nil && *m != nil {
		return (*m).Drop(ctx, id)
	}
	return fmt.Errorf("%w: this node runs no durable grains", ErrNotFailing)
}

// DropFailure implements admin.Dropper.
func (n adminNode) DropFailure(ctx context.Context, id string) (found bool, _ error) {
	err := n.Drop(ctx, id)
	if errors.Is(err, ErrNotFailing) {
		return false, nil
	}
	return true, err
}

func (n *Node) storeStatus() snapshot.Store {
	if m := n.store.Load(); m != nil && *m != nil {
		return (*m).Status()
	}
	return snapshot.Store{}
}
