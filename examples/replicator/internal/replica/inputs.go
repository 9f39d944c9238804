package replica

import "time"

// Input is what happens to a Member: one of the types below.
type Input interface{ input() }

// Tick says that time has passed. One is due every Settings.Beat.
type Tick struct{}

// Agreed has the roster that the consensus has.
type Agreed struct{ Roster Roster }

// Delivered has a message of a member.
type Delivered struct {
	From    Name
	Message Message
}

// Up says that a member can be spoken to. After a Down, what was said before is lost or not.
type Up struct{ Peer Name }

// Down says that it cannot.
type Down struct{ Peer Name }

// Carried says that the store has done all up to this ticket.
type Carried struct{ Ticket uint64 }

// Synced says that all up to this ticket is on the disk, and so has been done: Carried before it is only needed where that alone is worth
// an acknowledgement, which is at LevelB.
type Synced struct{ Ticket uint64 }

// Registered answers Register.
type Registered struct {
	Stream Stream
	Key    []byte
}

// PutDone answers Put. Well: everything is there, and nothing more of it will land. In every other case nobody may know.
type PutDone struct {
	Stream Stream
	Item   uint64
	Well   bool
}

// Dirtied answers ReportData; extents in any order, some perhaps for no reason.
type Dirtied struct {
	Stream  Stream
	Extents []uint64
}

// Loaded answers Load; not Found: the log does not have it any more.
type Loaded struct {
	Stream Stream
	Record Record
	Found  bool
}

// Checked answers Check, before its ticket is reported: the extent differs.
type Checked struct {
	Stream Stream
	Extent uint64
}

// Damaged says that an extent has a block which is not as it was written. It answers ReadExtent, and in place of ReadDone the read Op; 0:
// none.
type Damaged struct{ Extent, Op uint64 }

// Write is a client's write, or, with Zero, one of zeroes. Op is new, above 0. Durable: on disks, whatever the level (FUA).
// Data stay as they are, until Spent has them.
type Write struct {
	Op             uint64
	Offset, Length uint64
	Zero, Durable  bool
	Data           []byte
	Sums           []uint32 // checksums of the data, for stores: every member has the same, whatever has become of the data on their way

	Epoch  uint64 // if not 0, only the primary of this epoch accepts the write
	Writer uint64 // token of the connection: 1<<63 | epoch<<32 | n, with n >= 1; 0: never fenced
	Shared bool   // the connection may write beside newer ones
	From   Origin // of the connection

	// Exclusive refuses the write while another connection that has written is alive. The owner must then answer Probe.
	Exclusive bool
	// Patience is how long an exclusive write first waits for that connection to close, as long as that one does not write.
	Patience time.Duration
	// MaxAge, if not 0, is how long an exclusive write may have waited here and still make its connection the holder. After that it fails
	// with ErrExpired, because its client may have left.
	MaxAge time.Duration

	arrived time.Duration // at the primary
}

// Evict revokes a connection's right to write, and bars its node. It is complete when the primary's Status lists the token, with
// RevokedStored.
type Evict struct {
	Token  uint64
	Node   Name   // of the connection; needed unless that is the holder
	Newest uint64 // the newest token of the connections that may go on writing there
}

// Readmit lets a barred node take writes again. It is complete when the primary's Status no longer lists the node, with RevokedStored.
type Readmit struct{ Node Name }

// Quit says that a client has closed its connection itself, and so does not count on the volume any more. If that is the holder, this must
// precede the Probed that says that it is closed.
type Quit struct{ Token uint64 }

// Verdict is what has become of the connection that holds the right to write.
type Verdict uint8

// The verdicts.
const (
	HolderAlive  Verdict = iota + 1 // its client has answered since the round began
	HolderClosed                    // it will send no more writes
	HolderSilent                    // its client's host, or a node that may have it, does not answer
)

// Probed answers Probe once there is a verdict.
type Probed struct {
	Round   uint64
	Verdict Verdict
}

// Read is a client's read.
type Read struct{ Op, Offset, Length uint64 }

// ReadDone answers ReadImage.
type ReadDone struct{ Op uint64 }

// Flush is answered when everything that was sent before is on disks, as many as the level says.
type Flush struct{ Op uint64 }

// Withdraw says that nobody waits for these operations any more. Those that have not begun never will.
type Withdraw struct{ Ops []uint64 }

// Verify compares the checksums of all extents with those of each member that is in step.
type Verify struct {
	Stop bool // end the verification in progress instead
}

// Handover makes another member the primary: To, or for "" the most suitable one. See Member.Refusal.
type Handover struct{ To Name }

// Reconfigure adds a member, removes one, or grows the volume; zero fields change nothing. See Member.Refusal.
type Reconfigure struct {
	Add, Remove Name
	Size        uint64
	Replaces    Name // with Add: the member that is to be removed once the new one is in sync; see Roster.Replacing
}

// DiskReport describes the disk. One is due with every Tick if Settings.DiskTimeout is set.
type DiskReport struct {
	Delay time.Duration // age of the oldest operation in flight
	Err   string        // the latest failure since the previous report

	SlowReads bool // reads meet the deadline one by one, but are too slow to serve clients
}

// Reserved answers Reserve. Err is empty if the space is allocated.
type Reserved struct {
	Size uint64
	Err  string
}

// Inspected answers Inspect.
type Inspected struct {
	Inspect
	Copy Copy
}

// Merged answers Merge with the blocks that are still damaged.
type Merged struct {
	Ticket, Extent uint64
	Bad            uint16
}

func (DiskReport) input()  {}
func (Evict) input()       {}
func (Readmit) input()     {}
func (Quit) input()        {}
func (Probed) input()      {}
func (Reserved) input()    {}
func (Handover) input()    {}
func (Reconfigure) input() {}
func (Inspected) input()   {}
func (Merged) input()      {}
func (Tick) input()        {}
func (Agreed) input()      {}
func (Delivered) input()   {}
func (Up) input()          {}
func (Down) input()        {}
func (Carried) input()     {}
func (Synced) input()      {}
func (Registered) input()  {}
func (PutDone) input()     {}
func (Dirtied) input()     {}
func (Loaded) input()      {}
func (Checked) input()     {}
func (Damaged) input()     {}
func (Write) input()       {}
func (Read) input()        {}
func (ReadDone) input()    {}
func (Flush) input()       {}
func (Withdraw) input()    {}
func (Verify) input()      {}
