package session

import (
	"time"

	"railyard/wire"
)

// messageSender orders our messages and holds them to the peer's window.
//
// Invariant: reserved <= granted.
type messageSender struct {
	unreadableMessage bool // see failIfTorn
	names             names
	buckets           [bucketCount]bucket
	channels          []*channel
	turn              int    // the channel that route serves first
	flight            uint64 // the weight of all channels' segments in flight
	peerBehind        bool   // its latest Ack said so
	retained          retained
	reserved          uint64 // absolute: bytes of messages that took room at the peer
	granted           uint64 // absolute: what the peer has granted
	starved           bool   // somebody was told ErrWindowFull since the last room
	afloat            uint64 // bytes of large messages that are not at the peer
	resting           bool   // somebody was told to rest since the last room
}

// messageReceiver orders the peer's messages and accounts for our window.
//
// Invariant: assembling is the total size of assemblies.
type messageReceiver struct {
	peerNames  names
	consumed   uint64 // absolute: bytes of the peer's messages that were consumed here
	received   uint64 // absolute: bytes of the peer's messages that arrived (never above what was granted)
	grantSent  uint64
	sequences  [wire.MaxChannels]sequence
	stashed    uint64 // the weight of their stashes
	lag        int    // see noteLag
	holds      map[string]*hold
	assemblies map[wire.OpID]*assembly
	assembling uint64 // bytes of buffers in assemblies
}

// initiator tracks our operations until the peer keeps no record of them.
//
// Invariant: Start admits nothing while ops, parting and forgetting add up to Config.MaxOpen.
type initiator struct {
	nextOp   wire.OpID
	ops      opTable
	held     fifo[*Op] // what waits for everything before it, in the order of their waves
	owed     []*Op     // get requests and notifies that wait for a lane
	cancels  []*cancel
	parting  map[wire.OpID]*Op // done here, while the peer may still hear or keep something of them
	forget   []wire.OpID       // operations whose record the peer may drop; sent as counted frames
	forgetAt time.Duration     // then at the latest, where a lane is up; 0: nothing waits for company
	// forgetting counts those, and those in Forget frames that are not acknowledged.
	forgetting int
}

// targetState tracks the peer's operations on our regions.
//
// Invariant: tracked and serving each hold at most Config.PeerMaxOpen entries, not counting quick.
type targetState struct {
	verdicts []item // verdicts on gets that wait for a lane
	tombs    map[wire.OpID]*tombstone
	tracked  map[wire.OpID]*tracked
	serving  map[wire.OpID]*Op
	quick    int // entries of serving that the peer may complete, and replace, before we learn of it
}

// pools keeps memory for reuse. An idle session empties it.
type pools struct {
	freeSegs    []*segment
	freeStashes []*stash
	freeBundles []*bundle
	buffers     buffers
}
