package nodeapi

import (
	"context"
	"errors"
	"sync"
	"time"

	"railyard/rma"
)

// ErrHasCluster means that a node is given a second cluster.
var ErrHasCluster = errors.New("the node already has a cluster")

// Cluster is a cluster that its node's Shutdown stops.
type Cluster interface {
	// Leave hands over the member's grains, and says goodbye. It leaves the node a part of the context's time.
	Leave(ctx context.Context)
	// Close ends what the cluster still runs after the node's sessions have ended.
	Close()
}

// Leaver is the lookup of package grain.
type Leaver interface {
	// HandOver returns when the member's grains have stopped, as in a graceful Shutdown. At idleLimit, they stop even if they are busy.
	HandOver(idleLimit <-chan time.Time)
}

// Stop passes a Cluster to the node's Shutdown. It is safe for concurrent use.
type Stop struct {
	mu      sync.Mutex
	cluster Cluster
	begun   bool
}

// Set fails with ErrHasCluster, or with rma.ErrShutdown after Begin.
func (s *Stop) Set(c Cluster) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.begun:
		return rma.ErrShutdown
	case s.cluster != nil:
		return ErrHasCluster
	}
	s.cluster = c
	return nil
}

// Begin records a call of Shutdown. It returns the cluster or nil, and reports whether the call is the first.
func (s *Stop) Begin() (c Cluster, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first = !s.begun
	s.begun = true
	return s.cluster, first
}

// Begun reports whether Shutdown has been called.
func (s *Stop) Begun() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun
}
