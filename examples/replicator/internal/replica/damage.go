package replica

import (
	"bytes"
	"slices"
	"time"
)

// ExtentBlocks is the number of blocks in an extent. A block is damaged, and repaired, as a whole.
const ExtentBlocks = 16

const (
	allBlocks   = 1<<ExtentBlocks - 1
	maxAsked    = 64 // extents that a replica asks for at a time
	retryStalls = 10 // pause after an unsuccessful repair, in units of Settings.Stall
)

// Copy is the content of an extent at one member.
type Copy struct {
	Data []byte
	Bad  uint16               // bit i: block i is damaged
	Want [ExtentBlocks]uint32 // for damaged blocks, the Checksum that they should have; 0: unknown
}

// Apply combines the store's copy with the received one. It reports whether the result has to be written.
//
// A block counts as good if the other copy's checksum confirms it, even where its own member could not. A stale copy may thus keep the
// last good version of a block. A block that stays damaged keeps its bytes, and the checksum that it should have.
func (g *Merge) Apply(own Copy) (merged Copy, write bool) {
	merged.Data = bytes.Clone(own.Data)
	size := len(own.Data) / ExtentBlocks
	for i := range ExtentBlocks {
		block, bit := merged.Data[i*size:][:size], uint16(1)<<i
		switch {
		case g.Current && own.Bad&bit == 0:
		case g.Copy.Bad&bit == 0, g.Current && g.Copy.matches(i, own.Want[i]):
			copy(block, g.Copy.Data[i*size:])
		case own.matches(i, g.Copy.Want[i]):
		case g.Current:
			merged.Bad, merged.Want[i] = merged.Bad|bit, own.Want[i]
		default:
			merged.Bad, merged.Want[i] = merged.Bad|bit, g.Copy.Want[i]
		}
	}
	return merged, !g.Current || merged.Bad != own.Bad
}

// matches reports whether block i has a checksum, which is 0 if it is unknown.
func (c *Copy) matches(i int, want uint32) bool {
	size := len(c.Data) / ExtentBlocks
	return want != 0 && size > 0 && Checksum(c.Data[i*size:][:size]) == want
}

// flaw is an extent of the own image with damaged blocks.
type flaw struct {
	extent uint64
	retry  time.Duration // no attempt to repair it before
	tried  bool          // as primary, this member has asked its peers for it
}

// findFlaw searches m.damage, which is sorted by extent.
func (m *Member) findFlaw(extent uint64) (int, bool) {
	return slices.BinarySearchFunc(m.damage, extent, func(f *flaw, e uint64) int { return int(f.extent) - int(e) })
}

// noteFlaw returns the flaw of an extent, adding it if it is new.
func (m *Member) noteFlaw(extent uint64) *flaw {
	at, known := m.findFlaw(extent)
	if !known {
		m.damage = slices.Insert(m.damage, at, &flaw{extent: extent})
	}
	return m.damage[at]
}

// mended forgets the flaw of an extent.
func (m *Member) mended(extent uint64) {
	if at, known := m.findFlaw(extent); known {
		m.damage = slices.Delete(m.damage, at, at+1)
	}
}

// retryFlaws makes every repair due, because there may be a new source.
func (m *Member) retryFlaws() {
	for _, f := range m.damage {
		f.retry, f.tried = 0, false
	}
}

func (m *Member) damaged(d Damaged) {
	if d.Extent >= m.set.Size/m.set.Extent {
		return
	}
	m.noteFlaw(d.Extent).retry = 0
	if m.out != nil {
		m.out.damaged(d)
	}
	m.mend()
}

// mend has a replica ask its primary for damaged extents.
func (m *Member) mend() {
	if m.out != nil || m.in == nil || m.in.key == nil || m.now < m.mending {
		return
	}
	asked := 0
	for _, f := range m.damage {
		if m.now < f.retry {
			continue
		}
		f.retry, m.mending = m.now+retryStalls*m.set.Stall, m.now+m.set.Beat
		m.send(m.in.id.Peer, Differs{m.in.id.Epoch, m.in.id.Number, f.extent})
		if asked++; asked == maxAsked {
			return
		}
	}
}

// inspected passes an extent to the stream that wanted it.
func (m *Member) inspected(in Inspected) {
	if in.Copy.Bad != 0 {
		if f := m.noteFlaw(in.Extent); in.Hasty { // this copy is not passed on, whatever was tried meanwhile
			f.retry, f.tried = 0, false
		}
	}
	switch {
	case m.out != nil:
		if x := m.out.stream(in.Stream); x != nil {
			x.extentRead(in.Extent, in.Copy)
		}
	case m.in != nil && m.in.id == in.Stream:
		m.send(in.Stream.Peer, Fetched{in.Stream.Epoch, in.Stream.Number, in.Round, in.Copy})
	}
}

func (m *Member) merged(in Merged) {
	if in.Bad == 0 {
		m.mended(in.Extent)
	} else {
		m.noteFlaw(in.Extent)
	}
	if m.out != nil {
		m.out.merged(in)
	}
}
