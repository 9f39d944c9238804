package shm

import "railyard/rail"

// Name is the transport's name in bindings and status.
const Name = "shm"

// Kind makes shared-memory connections. It has no state, and is safe for concurrent use.
type Kind struct{}

var _ rail.Kind = (*Kind)(nil)

// New returns the transport, for actors.Config.Transports.
func New() *Kind { return &Kind{} }

// Name implements rail.Kind.
func (*Kind) Name() string { return Name }
