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

// Lookup is that of package grain.
type Lookup interface {
	// HandOver reports whether the member may say goodbye. It may within 17/20 of the context's time if the others can fence off its stuck
	// grains. Such a fence lasts for grace after the context's deadline. The context's cancel has no effect.
	HandOver(ctx context.Context, grace time.Duration) (goodbye bool)
	// Abandon ends all but the actors of a lookup whose cluster has failed to start.
	Abandon()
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

// Clear undoes Set.
func (s *Stop) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = nil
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
