package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Extent is the piece in which images are compared and filled, in bytes.
const Extent = 64 << 10

// Level says when a write is acknowledged.
type Level uint8

// The levels. LevelC is the default of programs.
const (
	LevelA Level = iota + 1 // on the primary's disk
	LevelB                  // in the memory of a quorum
	LevelC                  // on the disks of a quorum
)

// Settings of a member. All members of a volume have the same, but for Self.
type Settings struct {
	Self      Name
	Volume    uint64
	Size      uint64 // of the image, in bytes
	Extent    uint64 // in bytes; 0: Extent
	Level     Level
	Staging   int64         // bytes of staging memory a stream: two extents, and two of the largest writes, at least
	Window    int           // bytes of newest records kept in memory for members that are behind
	Pending   int           // bytes of writes that are not acknowledged; more wait their turn
	Lease     time.Duration // how long a primary may read without asking; a new one waits as long
	Beat      time.Duration // between Ticks; leases are asked for as often
	Retry     time.Duration // until a question is asked again
	Stall     time.Duration // without progress, until a stream is opened anew, and its member dropped if others suffice
	FillRate  uint64        // bytes a second for filling a member; 0: no limit
	MarkEvery int           // extents filled between two marks from which a filling goes on after a break; 0: 64
	// Seed is a random number, new at each start.
	Seed uint64
	// Shared describes further settings on which all members must agree.
	Shared string
	// DiskTimeout is how long a disk operation may take before the member steps aside (see DiskReport). With 0 it never does.
	DiskTimeout time.Duration
}

// Why an operation ends without success; compare with errors.Is.
var (
	// ErrNotPrimary: the operation has not begun.
	ErrNotPrimary = errors.New("replica: not the primary")
	// ErrDeposed: the operation may have been carried out, or may be yet, before any later one.
	ErrDeposed = errors.New("replica: primary changed, outcome unknown (retry at the new primary)")
	// ErrDamaged: no member that is in sync has what is to be read.
	ErrDamaged = errors.New("replica: block is corrupt and no in-sync member has it (overwrite it, or bring such a member back)")
	// ErrCanceled: it never began.
	ErrCanceled = errors.New("replica: operation withdrawn before it started")
	// ErrRange: it does not fit.
	ErrRange = errors.New("replica: operation exceeds the volume or the staging memory")
	// ErrSettings is wrapped by errors of New.
	ErrSettings = errors.New("replica: invalid configuration")
)

// State is what of a member outlives it, beside its log and its image.
type State struct {
	Promised uint64   // no older epoch is listened to
	Whole    bool     // the image is that of its log's end; else it is being filled
	Base     Position // the log begins behind this record
	History  History
	Fill     FillMark // meant where not Whole, as are the next two
	Filled   bool     // a filling has begun; else the disk is new, and nobody knows what this member once had
	Floor    Position // all that was ever acknowledged with this member's help is before or at it, if Filled
	Writer   uint64   // token of the newest connection that has written

	Format   int // 0 in version 1, which has none of the following
	Identity Identity
	Lineage  Lineage
	Founder  uint64 // random mark of a disk that was started as new
	Lost     string // why the copy is not trusted, until it is whole again
	Rebuilt  uint64 // before this record, the store does not know when each extent changed
	Intact   bool   // not Whole, but the image has every write up to Floor, so the member can take over

	Revoked []uint64 `json:",omitempty"` // tokens of the connections that must not write, oldest revocation first
	Guests  Guests   `json:",omitzero"`
}

// mark is a ticket and what it stands for.
type mark struct{ ticket, value uint64 }

// held is a message that waits until a ticket is on the disk.
type held struct {
	ticket  uint64
	to      Name
	message Message
}

// Member is one copy of a volume: always a replica, and the primary where the roster says so.
type Member struct {
	set    Settings
	now    time.Duration
	roster Roster
	state  State    // as it was last saved. Invariant: what follows from it waits for Synced
	last   Position // of the log, once all effects are carried out

	tickets           uint64
	synced            uint64
	appending         []mark // records that are not carried out
	syncing           []mark // records that are not on the disk
	appended, durable uint64 // the newest records that are
	wholeAt           uint64 // ticket of the Save that made the image whole
	grownAt           uint64 // ticket of the latest Grow
	held              []held

	contacts []*contact
	up       []Name        // connected and admitted
	deferred Stream        // sender and epoch of an Ask that has to wait
	leased   time.Duration // no promise before: an older primary may count on it
	in       *inflow
	out      *primary // nil: not primary, nor about to be
	asked    time.Duration
	claimed  Stream // sender and epoch of the newest Ask, which may be ahead of the roster

	disk        diskHealth
	reservation reservation

	damage  []*flaw       // extents that cannot be read
	mending time.Duration // they are not asked for again before

	effects []Effect
}

// New makes a member that starts at now with what its store has: its state, and the position of the last record of its log
// (State.Base where the log is empty). The error wraps ErrSettings.
func New(set Settings, state State, last Position, now time.Duration) (*Member, error) {
	if set.Extent == 0 {
		set.Extent = Extent
	}
	if set.MarkEvery == 0 {
		set.MarkEvery = 64
	}
	switch {
	case set.Self == "":
		return nil, fmt.Errorf("%w: Self is empty", ErrSettings)
	case set.Size == 0 || set.Size%set.Extent != 0:
		return nil, fmt.Errorf("%w: Size %d is not a multiple of %d", ErrSettings, set.Size, set.Extent)
	case set.Level < LevelA || set.Level > LevelC:
		return nil, fmt.Errorf("%w: Level %d", ErrSettings, set.Level)
	case set.Staging < 2*int64(set.Extent):
		return nil, fmt.Errorf("%w: Staging %d is less than two extents", ErrSettings, set.Staging)
	case set.Lease <= 0 || set.Beat <= 0 || set.Retry <= 0 || set.Stall <= 0:
		return nil, fmt.Errorf("%w: Lease, Beat, Retry and Stall must be above 0", ErrSettings)
	case last.Before(state.Base):
		return nil, fmt.Errorf("%w: the log ends at %v, before its base %v", ErrSettings, last, state.Base)
	}
	if set.Level == LevelA {
		state.Lineage = nil
	}
	state.History = state.History.until(last.Sequence)
	return &Member{set: set, now: now, state: state, last: last, appended: last.Sequence, durable: last.Sequence,
		leased: now + set.Lease, asked: now}, nil
}

// Step takes an input at now, which never goes back, and gives the effects, to be carried out in their order.
func (m *Member) Step(now time.Duration, in Input) []Effect {
	m.now = max(m.now, now)
	switch in := in.(type) {
	case Tick:
		m.tick()
	case Agreed:
		m.agreed(in.Roster)
	case Delivered:
		if m.screen(in.From, in.Message) {
			m.deliver(in.From, in.Message)
		}
	case Carried:
		m.carried(in.Ticket)
	case Synced:
		m.onDisk(in.Ticket)
	case Registered:
		m.registered(in)
	case Dirtied:
		m.dirtied(in)
	case Checked:
		m.checked(in)
	case Damaged:
		m.damaged(in)
	case Up:
		m.connected(in.Peer, true)
	case Down:
		m.connected(in.Peer, false)
	case Inspected:
		m.inspected(in)
	case Merged:
		m.merged(in)
	case DiskReport:
		m.diskReported(in)
	case Reserved:
		m.reserved(in)
	default:
		m.toPrimary(in)
	}
	list := m.effects
	m.effects = nil
	return list
}

func (m *Member) emit(e Effect) { m.effects = append(m.effects, e) }

func (m *Member) send(to Name, message Message) { m.emit(Send{to, message}) }

func (m *Member) ticket() uint64 {
	m.tickets++
	return m.tickets
}

// save makes the state durable.
func (m *Member) save() uint64 {
	t := m.ticket()
	m.emit(Save{t, m.state})
	return t
}

// whole reports whether the image is, on the disk too.
func (m *Member) whole() bool { return m.state.Whole && m.synced >= m.wholeAt }

// append puts a record at the end of the log, and the epoch that it begins into the state before.
func (m *Member) append(a Append) {
	h := a.Record.Header
	next, added := m.state.History.with(h.Epoch, h.Sequence)
	if m.noteWriter(h) || added {
		m.state.History = next
		m.save()
	}
	a.Ticket = m.ticket()
	m.last = Position{h.Epoch, h.Sequence}
	m.appending = append(m.appending, mark{a.Ticket, h.Sequence})
	m.syncing = append(m.syncing, mark{a.Ticket, h.Sequence})
	m.emit(a)
}

// passed takes the marks up to a ticket off a list, and gives the value of the last of them, or old.
func passed(list *[]mark, ticket, old uint64) uint64 {
	n := 0
	for ; n < len(*list) && (*list)[n].ticket <= ticket; n++ {
		old = (*list)[n].value
	}
	*list = slices.Delete(*list, 0, n) // its memory stays for those to come
	return old
}

func (m *Member) carried(ticket uint64) {
	m.carriedOut(ticket)
	m.advanced()
}

func (m *Member) carriedOut(ticket uint64) {
	m.appended = passed(&m.appending, ticket, m.appended)
	if m.in != nil {
		m.in.taken = passed(&m.in.taking, ticket, m.in.taken)
		m.in.comparisons.carriedOut(ticket)
		m.startComparisons()
	}
}

func (m *Member) onDisk(ticket uint64) {
	m.carriedOut(ticket)
	m.synced = max(m.synced, ticket)
	m.durable = passed(&m.syncing, ticket, m.durable)
	for len(m.held) > 0 && m.held[0].ticket <= m.synced {
		m.send(m.held[0].to, m.held[0].message)
		m.held = m.held[1:]
	}
	m.advanced()
}

func (m *Member) advanced() {
	m.acknowledge()
	if m.out != nil {
		m.out.consider()
		m.out.advance()
	}
}

func (m *Member) tick() {
	m.pollContacts()
	m.proposeIdentity()
	m.stand()
	m.askAgain()
	m.mend()
	if m.in != nil && m.in.busy() { // tells the primary that the disk is busy, and nothing was lost
		m.in.unasked = true
		m.acknowledge()
	}
	if m.reservation.done && m.now > m.reservation.until {
		m.release()
	}
	if m.out != nil {
		m.out.tick()
	}
}

func (m *Member) agreed(r Roster) {
	if m.roster.Newer(&r) {
		return
	}
	m.roster = r
	if m.out != nil && r.Epoch > m.out.epoch {
		m.stepDown()
	}
	m.learnIdentity()
	m.proposeIdentity()
	m.grow(r.Size)
	m.stand()
	m.askAgain()
	if m.out != nil {
		m.out.rosterChanged()
	}
}

func (m *Member) deliver(from Name, message Message) {
	switch msg := message.(type) {
	case Ask:
		m.askedBy(from, msg)
	case Open:
		m.opened(from, msg)
	case Item:
		m.item(from, msg)
	case Ping:
		m.pinged(from, msg)
	case Refused:
		if m.out != nil && msg.Epoch > m.out.epoch {
			m.stepDown()
		}
	case Release:
		m.released(msg)
	case Hold:
		m.reserveFor(from, msg)
	case Stand, Welcome, Dirt, DirtPart, Ack, Differs, Broken, Pong, Fetched, Held, compared:
		if m.out != nil {
			m.out.told(from, message)
		}
	}
}

func (m *Member) reach(n Name, up bool) {
	m.up = slices.DeleteFunc(m.up, func(o Name) bool { return o == n })
	if up {
		m.up = append(m.up, n)
	}
	if m.out != nil {
		m.out.upDown(n)
	}
}

// toPrimary has what only a primary can do something with.
func (m *Member) toPrimary(in Input) {
	if m.out != nil {
		m.out.step(in)
		return
	}
	switch in := in.(type) {
	case Write:
		m.emit(Answer{in.Op, ErrNotPrimary})
	case Read:
		m.emit(Answer{in.Op, ErrNotPrimary})
	case Flush:
		m.emit(Answer{in.Op, ErrNotPrimary})
	}
}
