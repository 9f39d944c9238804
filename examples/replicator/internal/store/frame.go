package store

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"railyard/examples/replicator/internal/spare"
)

// This file: an entry of the log.
//
//	 0 magic    4 kind, flags, 0, 0
//	 8 position 16 durable 24 incarnation
//	32 epoch    40 volume  48 sequence    56 id
//	64 offset   72 length  80 bytes of payload, their sum (sumOf)  88 crc32c of 0 to 88
//	96 payload, up to the next multiple of 512
//
// With flagEdges, the two edge checksums (edges.go) take the place of the volume. The id of a fill is a bitmap of its corrupt blocks.
// A fill of one corrupt block may have flagEdges: the first checksum is then the one that the block should have.
//
// Numbers are little endian. Position counts bytes since the log was made, so an entry of an earlier round of the ring is none of this one.
// Durable is the position up to which the log was durable when the entry was written: an entry that is missing before it was lost by
// the disk, not by a crash. Incarnation counts how often the store was opened, so that what a crash has left behind the end of the log
// is not taken for its continuation later.

const (
	magicFrame  = 0x52594c46
	headerBytes = 96
	sector      = 512
)

type kind uint8

const (
	kindRecord kind = iota + 1
	kindZero        // a record without data: the range is zero
	kindFill        // an extent, as of the record sequence
	kindState       // the owner's state
	kindSkip        // nothing up to the end of the ring
	kindHole        // a fill without data: the extent is zero
)

const (
	flagReset   = 1 // of a state: the last record is (epoch, sequence) from here on
	flagEdges   = 2 // the entry has edge checksums
	flagBadEdge = 4 // the first edge block is corrupt; the next bit says the same of the last
)

// entry is what the header of a frame says.
type entry struct {
	kind                        kind
	flags                       uint8
	position                    uint64
	durable                     uint64
	incarnation                 uint64
	epoch, volume, sequence, id uint64
	offset, length              int64
	payload                     uint32    // bytes
	sum                         uint32    // crc32c of them
	edges                       [2]uint32 // checksums of the first and last block after the write, if it covers them in part
}

func (e *entry) zeroes() bool { return e.kind == kindZero || e.kind == kindHole }

// of reports whether the entry can belong to a volume.
func (e *entry) of(volume uint64) bool { return e.flags&flagEdges != 0 || e.volume == volume }

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	le         = binary.LittleEndian
)

// errNoFrame: no entry that anybody has finished writing.
var errNoFrame = errors.New("store: invalid log entry")

// frameSize is what a payload needs in the log.
func frameSize(payload int) int { return (headerBytes + payload + sector - 1) &^ (sector - 1) }

// size is what the entry takes of the log, but for a skip.
func (e *entry) size() int { return frameSize(int(e.payload)) }

// encode writes the header, with how much of the log is durable by now.
func (e *entry) encode(b []byte, durable uint64) {
	le.PutUint32(b, magicFrame)
	b[4], b[5], b[6], b[7] = byte(e.kind), e.flags, 0, 0
	for i, v := range []uint64{
		e.position, durable, e.incarnation, e.epoch, e.volume, e.sequence, e.id, uint64(e.offset), uint64(e.length),
	} {
		le.PutUint64(b[8+8*i:], v)
	}
	if e.flags&flagEdges != 0 {
		le.PutUint32(b[40:], e.edges[0])
		le.PutUint32(b[44:], e.edges[1])
	}
	le.PutUint32(b[80:], e.payload)
	le.PutUint32(b[84:], e.sum)
	le.PutUint32(b[88:], crc32.Checksum(b[:88], castagnoli))
	clear(b[92:headerBytes])
}

// decodeHeader reads a header that is whole and makes sense within itself; the payload is for the caller to check.
func decodeHeader(b []byte) (entry, error) {
	if len(b) < headerBytes || le.Uint32(b) != magicFrame || le.Uint32(b[88:]) != crc32.Checksum(b[:88], castagnoli) {
		return entry{}, errNoFrame
	}
	e := entry{kind: kind(b[4]), flags: b[5]}
	for i, v := range []*uint64{&e.position, &e.durable, &e.incarnation, &e.epoch, &e.volume, &e.sequence, &e.id} {
		*v = le.Uint64(b[8+8*i:])
	}
	e.offset, e.length = int64(le.Uint64(b[64:])), int64(le.Uint64(b[72:]))
	e.payload, e.sum = le.Uint32(b[80:]), le.Uint32(b[84:])
	if e.flags&flagEdges != 0 {
		e.volume, e.edges = 0, [2]uint32{le.Uint32(b[40:]), le.Uint32(b[44:])}
	}
	bad := e.offset < 0 || e.length < 0 || e.offset+e.length < 0
	switch e.kind {
	case kindRecord, kindFill:
		bad = bad || int64(e.payload) != e.length
	case kindZero, kindSkip, kindHole:
		bad = bad || e.payload != 0
	case kindState:
	default:
		bad = true
	}
	if bad || e.payload > maxLog {
		return entry{}, errNoFrame
	}
	return e, nil
}

// frame is an entry that is on its way to the log, and then to the image.
//
// Owner: the goroutine that has it: the caller of a change, then the syncer, then the applier. Readers see its payload through pieces.
type frame struct {
	entry
	data   []byte
	memory *[]byte  // that data has of its own, to be given back; nil: it is the caller's, who waits until everything is done
	blocks []uint32 // crc32c of data's part in each block of the image
	end    uint64   // the position behind it
}

// newFrame makes a frame of an entry and its data. Where there is not one checksum for each block, they are made here.
func newFrame(e entry, data []byte, blocks []uint32) *frame {
	if len(blocks) != blocksOf(e.offset, len(data)) {
		blocks = Sums(data, e.offset)
	}
	e.payload, e.sum = uint32(len(data)), sumOf(blocks)
	return &frame{entry: e, data: data, blocks: blocks}
}

// keep gives the frame a copy of its data.
func (f *frame) keep() {
	f.memory = spare.Take(len(f.data))
	copy(*f.memory, f.data)
	f.data = *f.memory
}

// free gives the copy back, once nobody refers to the frame.
func (f *frame) free() {
	f.data = nil
	if f.memory != nil {
		spare.Give(f.memory)
		f.memory = nil
	}
}

// blocksOf is in how many blocks of the image n bytes from offset on lie.
func blocksOf(offset int64, n int) int {
	if n == 0 {
		return 0
	}
	return int((offset%Block + int64(n) + Block - 1) / Block)
}

// Sums returns the crc32c (Castagnoli) of each part of data that lies in one block of the image, where they go to offset.
func Sums(data []byte, offset int64) []uint32 {
	list := make([]uint32, 0, blocksOf(offset, len(data)))
	for len(data) > 0 {
		n := min(len(data), int(Block-offset%Block))
		list = append(list, crc32.Checksum(data[:n], castagnoli))
		data, offset = data[n:], offset+int64(n)
	}
	return list
}

// sumOf is the checksum of a payload, by those of its blocks: each byte is looked at once, for the log and for the image.
func sumOf(blocks []uint32) uint32 {
	if len(blocks) == 1 {
		return blocks[0]
	}
	sum := uint32(0)
	for _, s := range blocks {
		var b [4]byte
		le.PutUint32(b[:], s)
		sum = crc32.Update(sum, castagnoli, b[:])
	}
	return sum
}

// appendTo appends the frame as it stands in the log, with how much of that is durable by now.
func (f *frame) appendTo(b []byte, durable uint64) []byte {
	var zeroes [sector]byte
	from := len(b)
	b = append(append(b, zeroes[:headerBytes]...), f.data...)
	f.encode(b[from:], durable)
	return append(b, zeroes[:f.size()-headerBytes-len(f.data)]...)
}
