package verbs

import "sync/atomic"

// Stats describes all connections of a Kind.
type Stats struct {
	// Registrations is the number of registrations of application memory.
	Registrations int64
	// PinnedBytes is their size plus the connections' own buffers: what counts against RLIMIT_MEMLOCK.
	PinnedBytes uint64
	// RegistrationFailures counts the registrations, and the allocations and binds of windows, that failed. Such memory is copied.
	RegistrationFailures uint64
	// ZeroCopyBytes and CopiedBytes count the sources of one-sided puts, the answers to gets and the destinations of RDMA reads,
	// by whether the HCA accessed the application's memory or a bounce buffer.
	ZeroCopyBytes, CopiedBytes uint64
	// StreamBytes counts everything sent with SEND, which both ends copy: headers, messages, and small or unregistered payloads.
	StreamBytes uint64
	// Copied divides CopiedBytes by reason.
	Copied CopyReasons
	// KeysRefused counts the peers' requests for a remote key that got none, so that their puts were copied.
	KeysRefused CopyReasons
}

// CopyReasons has a counter for each reason why an HCA does not access memory in place.
type CopyReasons struct {
	// Small: the payload is copied faster.
	Small uint64
	// Unregistered: the memory is neither in a region nor from Alloc or a pool.
	Unregistered uint64
	// Registering: its first registration is in progress.
	Registering uint64
	// RegistrationFailed: it exceeds a limit on pinned memory, is a mapped file, or the device refused it.
	RegistrationFailed uint64
	// NoWindow: the device allocates memory windows too slowly, or has failed to allocate or bind one.
	NoWindow uint64
	// Unsupported: the device or configuration has no safe window for a pooled buffer, or the peer issues no RDMA reads.
	Unsupported uint64
	// Checksums: the payload is summed in a copy.
	Checksums uint64
	// ReadAhead: the payload was fetched before its destination was known, because the previous one was not registered.
	ReadAhead uint64
}

type copyReason uint8

const (
	copySmall copyReason = iota
	copyUnregistered
	copyRegistering
	copyRegistrationFailed
	copyNoWindow
	copyUnsupported
	copyChecksums
	copyReadAhead
	copyReasons
)

type reasonCounters [copyReasons]atomic.Uint64

func (c *reasonCounters) add(reason copyReason, n int) { c[reason].Add(uint64(n)) }

func (c *reasonCounters) load() (each CopyReasons, total uint64) {
	var n [copyReasons]uint64
	for reason := range c {
		n[reason] = c[reason].Load()
		total += n[reason]
	}
	return CopyReasons{Small: n[copySmall], Unregistered: n[copyUnregistered], Registering: n[copyRegistering],
		RegistrationFailed: n[copyRegistrationFailed], NoWindow: n[copyNoWindow], Unsupported: n[copyUnsupported],
		Checksums: n[copyChecksums], ReadAhead: n[copyReadAhead]}, total
}

type counters struct {
	registrations             atomic.Int64
	pinned, application       atomic.Uint64
	failures, inPlace, stream atomic.Uint64
	copied, refused           reasonCounters
}

// Stats returns the current counters.
func (k *Kind) Stats() Stats {
	c := &k.counters
	s := Stats{Registrations: c.registrations.Load(), PinnedBytes: c.pinned.Load(), RegistrationFailures: c.failures.Load(),
		ZeroCopyBytes: c.inPlace.Load(), StreamBytes: c.stream.Load()}
	s.Copied, s.CopiedBytes = c.copied.load()
	s.KeysRefused, _ = c.refused.load()
	return s
}
