// Package shutdown defines the phases of a node's shutdown. Each phase also refuses what the earlier ones do.
//
// Owner: a node has one State, which all its parts read. Only its Shutdown advances it.
package shutdown

import (
	"sync/atomic"
	"time"
)

// Phase is how far a shutdown has come. An endpoint.Manager without an actors.Node has only Flushing and Closing.
type Phase uint32

// The phases, in order.
const (
	// Running means that Shutdown has not been called.
	Running Phase = iota
	// Draining finishes the requests that were accepted, and the open Awaits. It refuses new requests and spawns of peers.
	Draining
	// StoppingActors lets actors process the notifications of confirmed puts, and then stops those that were spawned for peers.
	// It refuses the puts that would notify an actor.
	StoppingActors
	// ClosingStreams closes the application's listeners and streams. It refuses new streams, Connect, and forwarded requests.
	ClosingStreams
	// Flushing delivers pending messages and operations. Each session ends as soon as it has none, but the goodbyes wait
	// for Closing unless some work has been pending for 20 ms. It refuses all puts of peers, messages without credit or a session, and a
	// peer's new session unless messages wait for that.
	Flushing
	// Closing closes the node's listeners, and ends the sessions that remain. It refuses all connections, and waits for begun
	// handshakes for 0.5 s, for the last goodbyes, and for the network's goroutines.
	Closing
	// Releasing joins the node's goroutines, and unmaps its memory. It refuses new goroutines.
	Releasing
)

// State holds the current phase. The zero value is Running. It is safe for concurrent use.
//
// A table that refuses new entries from some phase on checks it under its own lock. Shutdown enters the phase before it reads that table,
// so it misses no entry.
type State struct {
	phase      atomic.Uint32
	progressAt atomic.Int64 // see NoteProgress
}

// Enter advances to a phase. It returns false if that has been reached before.
func (s *State) Enter(p Phase) bool {
	for {
		current := s.phase.Load()
		if current >= uint32(p) {
			return false
		}
		if s.phase.CompareAndSwap(current, uint32(p)) {
			return true
		}
	}
}

// Reached reports whether the current phase is p or a later one.
func (s *State) Reached(p Phase) bool { return s.phase.Load() >= uint32(p) }

// progressValidity is for how long progress is reported. A peer that waits for the next process asks about once a second.
const progressValidity = 5 * time.Second

// NoteProgress records that the flush has moved some of the application's data at that time, which is positive.
func (s *State) NoteProgress(at time.Duration) { s.progressAt.Store(int64(max(at, s.ProgressAt()))) }

// ProgressAt returns the time of the latest progress, or 0.
func (s *State) ProgressAt() time.Duration { return time.Duration(s.progressAt.Load()) }

// Progressing reports whether the flush has made progress lately.
func (s *State) Progressing(now time.Duration) bool {
	at := s.ProgressAt()
	return at != 0 && now < at+progressValidity
}

// Begun reports whether Shutdown has been called.
func (s *State) Begun() bool { return s.Reached(Draining) }
