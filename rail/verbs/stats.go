package verbs

import "sync/atomic"

// Stats describes all connections of a Kind.
type Stats struct {
	// Registrations is the number of registrations of application memory.
	Registrations int64
	// PinnedBytes is their size plus the connections' own buffers: what counts against RLIMIT_MEMLOCK.
	PinnedBytes uint64
	// RegistrationFailures counts the registrations and window binds that failed. Such memory is copied.
	RegistrationFailures uint64
	// ZeroCopyBytes and CopiedBytes count the sources of one-sided puts, the answers to gets and the destinations of RDMA reads,
	// by whether the HCA accessed the application's memory or a bounce buffer.
	ZeroCopyBytes, CopiedBytes uint64
	// StreamBytes counts everything sent with SEND, which both ends copy: headers, messages, and small or unregistered payloads.
	StreamBytes uint64
}

type counters struct {
	registrations                     atomic.Int64
	pinned, application               atomic.Uint64
	failures, inPlace, copied, stream atomic.Uint64
}

// Stats returns the current counters.
func (k *Kind) Stats() Stats {
	c := &k.counters
	return Stats{Registrations: c.registrations.Load(), PinnedBytes: c.pinned.Load(), RegistrationFailures: c.failures.Load(),
		ZeroCopyBytes: c.inPlace.Load(), CopiedBytes: c.copied.Load(), StreamBytes: c.stream.Load()}
}
