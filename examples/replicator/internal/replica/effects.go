package replica

import "time"

// Effect is what a Member wants to be done: one of the types below. They are carried out in their order.
//
// Those with a Ticket are for the store. Carried and Synced answer them, both for all tickets up to
// a number: done, so that reads see them, and done and on the disk.
type Effect interface{ effect() }

// Send has a message for a member.
type Send struct {
	To      Name
	Message Message
}

// Put writes Data at Item.Staged into the staging memory of a stream, with Item as its notification. PutDone answers.
// Data stay as they are, until Spent has them.
type Put struct {
	To   Name
	Key  []byte // of the staging memory, from Welcome
	Item Item
	Data []byte
}

// Spent has the data of a client's write that the Member needs no more: they are in the own store, and no Put that comes later has them.
// Their memory may serve another write once the puts that are in flight have ended.
type Spent struct{ Data []byte }

// Cancel takes back all puts of a stream. Nothing waits for it.
type Cancel struct{ Stream Stream }

// Stream names a stream by the member at its other end.
type Stream struct {
	Peer          Name
	Epoch, Number uint64
}

// Register makes staging memory for a stream. Registered answers.
type Register struct {
	Stream Stream
	Size   int64 // bytes
}

// Revoke takes it back: nothing lands in it from then on. What was put into it before can still be read by effects that came before.
type Revoke struct{ Stream Stream }

// Header says what a record is.
type Header struct {
	Epoch, Volume, Sequence, ID uint64
	Zero                        bool   // the range is zero from here on; the record has no data
	Offset                      uint64 // bytes, as Length; 0 and 0: the record only begins an epoch
	Length                      uint64
}

// Data is the length of the data that come with the record.
func (h Header) Data() uint64 {
	if h.Zero {
		return 0
	}
	return h.Length
}

func (h Header) overlaps(offset, length uint64) bool {
	return h.Offset < offset+length && offset < h.Offset+h.Length
}

// Record is a header and its data.
type Record struct {
	Header Header
	Data   []byte
	Sums   []uint32 // what Write has said of them; nil: nothing
}

// Append puts a record at the end of the log. Its data are Record.Data, or, where From is set, in that stream's staging
// memory from Staged on.
type Append struct {
	Ticket uint64
	Record Record
	From   Stream
	Staged int64
}

// Fill writes an extent of the image from a stream's staging memory; its dirt is as of record At.
type Fill struct {
	Ticket uint64
	Extent uint64
	At     uint64
	From   Stream
	Staged int64
}

// Save makes the state durable, and with it everything that came before. Where State.Base has changed, the log goes on behind it.
type Save struct {
	Ticket uint64
	State  State
}

// Check compares an extent's crc32c after all that came before. Checked answers, where it differs.
type Check struct {
	Ticket uint64
	Extent uint64
	Sum    uint32
	Stream Stream
}

// Load asks for a record of the log. Loaded answers.
type Load struct {
	Stream   Stream
	Sequence uint64
}

// ReadImage asks for what a client wants to read, at any time from now on; the shell keeps it. ReadDone answers.
type ReadImage struct{ Op, Offset, Length uint64 }

// Answer ends a client's operation. Err is nil, ErrNotPrimary, ErrDeposed, ErrCanceled, ErrDamaged, ErrRange, or for a write
// ErrFenced, ErrOccupied, ErrRevoked or ErrExpired.
type Answer struct {
	Op  uint64
	Err error
}

// Propose has a command for the consensus. It is proposed again until the roster has changed.
type Propose struct{ Command Command }

// Admit says whether a peer holds the same volume with the same settings. Only then may the consensus talk to it.
// Like the effects below, it is emitted only if Settings.Seed is set.
type Admit struct {
	Peer     Name
	Admitted bool
}

// Forget discards this member's share of the consensus, before the next Save. Agreed follows when it has been fetched again.
type Forget struct{}

// Grow enlarges the image with zeroes.
type Grow struct{ Ticket, Size uint64 }

// Clear is a Fill with zeroes.
type Clear struct{ Ticket, Extent, At uint64 }

// Inspect reads an extent, damaged or not, after all that came before. Inspected answers.
type Inspect struct {
	Ticket        uint64 // 0: none
	Stream        Stream
	Extent, Round uint64
	Hasty         bool // as in Merge
}

// Merge is a Fill with the result of Apply, whose damaged blocks must stay unreadable. Merged answers.
type Merge struct {
	Ticket, Extent, At uint64
	Copy               Copy
	Current            bool // the store's good blocks are up to date
	Hasty              bool // the store may count the neighbors of a bad sector as damaged, instead of reading it again
}

// ReportData asks which extents are stale by a mark, after all that came before. Where the mark names record 0, they are all those
// that may not be zero. Dirtied answers.
type ReportData struct {
	Stream Stream
	Mark   FillMark
}

// ListData asks for the extents that are not holes, or are damaged, after all that came before. Dirtied answers, and may follow the
// ticket. Like Reserve, it is emitted only if Settings.DiskTimeout is set.
type ListData struct {
	Ticket uint64
	Stream Stream
}

// Reserve allocates the space for a Grow to Size, and releases what was reserved beyond that. Other effects need not wait for it.
// Reserved answers.
type Reserve struct{ Size uint64 }

// Probe asks whether the connection with a token is alive. It is repeated at each Tick while an exclusive write waits. Probed answers.
type Probe struct {
	Round, Token uint64
	Members      []Name        // the other nodes that may have the connection
	Steady       time.Duration // for how long this member has been in contact with a majority; an earlier silence may be its own fault
}

func (Probe) effect()      {}
func (ListData) effect()   {}
func (Reserve) effect()    {}
func (Admit) effect()      {}
func (Forget) effect()     {}
func (Grow) effect()       {}
func (Clear) effect()      {}
func (Inspect) effect()    {}
func (Merge) effect()      {}
func (ReportData) effect() {}
func (Send) effect()       {}
func (Put) effect()        {}
func (Spent) effect()      {}
func (Cancel) effect()     {}
func (Register) effect()   {}
func (Revoke) effect()     {}
func (Append) effect()     {}
func (Fill) effect()       {}
func (Save) effect()       {}
func (Check) effect()      {}
func (Load) effect()       {}
func (ReadImage) effect()  {}
func (Answer) effect()     {}
func (Propose) effect()    {}
