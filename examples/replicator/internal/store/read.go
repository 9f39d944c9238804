package store

import "math/bits"

// This file reads the image.

// effort is how hard a read tries when the disk fails. One attempt at a bad sector can take seconds.
type effort uint8

const (
	// thorough asks the disk for every block. After an error it reads them one by one, so a bad sector costs only its own block.
	thorough effort = iota
	// hasty counts all blocks of a failed read as unreadable, and does not ask for them again. It suits a reader that has other copies.
	hasty
)

// read fills p from offset on, and returns how many bytes are good. The error for a block that cannot be read, or fails its checksum,
// wraps a *CorruptError.
func (m *image) read(p []byte, offset int64, how effort) (n int, err error) {
	defer m.watch.EndRequest(m.watch.BeginRequest())
	err = split(offset, int64(len(p)), func(e, from, to int64) error {
		if err := m.readPart(e, p[from-offset:to-offset], from, how); err != nil {
			return err
		}
		n = int(to - offset)
		return nil
	})
	return n, err
}

// readPart reads any part of one extent.
func (m *image) readPart(e int64, part []byte, from int64, how effort) error {
	low, high := from&^(Block-1), (from+int64(len(part))+Block-1)&^(Block-1)
	if high-low == int64(len(part)) {
		return m.readBlocks(e, part, from, how).err(e)
	}
	b := make([]byte, high-low)
	if err := m.readBlocks(e, b, low, how).err(e); err != nil {
		return err
	}
	copy(part, b[from-low:])
	return nil
}

// reading is the result of reading blocks of an extent.
type reading struct {
	want       extent // what they should hold
	bad        uint16 // blocks that are not what was written
	unreadable uint16 // those among them that the disk failed to read
	cause      error  // of that
}

// err returns the error for the first bad block, or nil.
func (r reading) err(e int64) error {
	if r.bad == 0 {
		return nil
	}
	corrupt := &CorruptError{Offset: e*Extent + int64(bits.TrailingZeros16(r.bad))*Block}
	if r.unreadable&blockBit(corrupt.Offset) != 0 {
		return &readError{corrupt, r.cause}
	}
	return corrupt
}

// readBlocks reads whole blocks of one extent, pending pieces included, and verifies them.
func (m *image) readBlocks(e int64, b []byte, from int64, how effort) (r reading) {
	s := m.stripe(e)
	s.RLock()
	defer s.RUnlock()
	r.unreadable, r.cause = m.readFile(e, b, from, how)
	var pending []piece
	r.want, pending = m.current(e)
	for _, p := range pending {
		p.frame.overlay(b, from)
		for at := p.from &^ (Block - 1); r.unreadable != 0 && at < p.to; at += Block {
			if p.frame.covers(at) {
				r.unreadable &^= blockBit(at)
			}
		}
	}
	r.unreadable &^= r.want.zero
	r.bad = r.unreadable
	for at := from; len(b) > 0; at, b = at+Block, b[Block:] {
		if !r.want.block(at).matches(b[:Block]) {
			r.bad |= blockBit(at)
		}
	}
	return r
}

// readFile reads whole blocks of one extent as the file should have them. It returns the bitmap of the unreadable ones, which are zero
// in b. The stripe is locked for reading.
func (m *image) readFile(e int64, b []byte, from int64, how effort) (unreadable uint16, cause error) {
	zero := m.inFile(e).stale
	skip := zero | m.bad.substitute(b, from)
	known, cause := m.bad.unreadable(e)
	if how == hasty {
		unreadable = known &^ skip & blockBits(from, len(b))
		skip, zero = skip|unreadable, zero|unreadable
	}
	for at, end := from, from+int64(len(b)); at < end; {
		first := at
		for at < end && skip&blockBit(at) == 0 {
			at += Block
		}
		if at == first {
			if zero&blockBit(at) != 0 {
				clear(b[at-from:][:Block])
			}
			at += Block
			continue
		}
		failed, err := m.readRun(b[first-from:at-from], first, how)
		if err != nil {
			unreadable, cause = unreadable|failed, err
		}
		if failed&known != 0 || err != nil && !isMediaError(err) { // a first failure is judged by whether its repair holds
			m.watch.ReadFailed(err)
		}
	}
	if known|unreadable != 0 {
		m.bad.setUnreadable(e, known&^blockBits(from, len(b))|unreadable, cause)
	}
	return unreadable, cause
}

// readRun reads adjacent blocks of one extent from the disk.
func (m *image) readRun(b []byte, from int64, how effort) (unreadable uint16, cause error) {
	defer m.watch.EndRead(m.watch.BeginRead())
	if how == thorough {
		return readEachBlock(m.file, b, from)
	}
	if _, err := m.file.ReadAt(b, from); err != nil {
		clear(b)
		return blockBits(from, len(b)), err
	}
	return 0, nil
}

// readEachBlock reads blocks of one extent. If that fails it tries them one by one. It returns the bitmap of those that failed, which
// are zero in b.
func readEachBlock(f File, b []byte, from int64) (unreadable uint16, cause error) {
	_, err := f.ReadAt(b, from)
	if err == nil {
		return 0, nil
	}
	if len(b) == Block {
		clear(b)
		return blockBit(from), err
	}
	for at := from; len(b) > 0; at, b = at+Block, b[Block:] {
		if failed, err := readEachBlock(f, b[:Block], at); err != nil {
			unreadable, cause = unreadable|failed, err
		}
	}
	return unreadable, cause
}

// blockBits returns the bitmap of the whole blocks in n bytes of one extent.
func blockBits(from int64, n int) uint16 { return uint16(1<<(n/Block)-1) * blockBit(from) }
