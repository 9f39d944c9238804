package wire

import "math"

// RangeSize is the length of one entry of Ranges, in bytes.
const RangeSize = 12

// Ranges is an encoded list of ranges of a region. Those from a parser are a view of its input, are not empty, ascend, and do not overlap.
type Ranges []byte

// AppendRange appends an entry of Ranges to b.
func AppendRange(b []byte, offset uint64, length uint32) []byte {
	return le.AppendUint32(le.AppendUint64(b, offset), length)
}

// Len returns the number of ranges.
func (r Ranges) Len() int { return len(r) / RangeSize }

// At returns the i-th range.
func (r Ranges) At(i int) (offset, length uint64) {
	entry := r[i*RangeSize:][:RangeSize]
	return le.Uint64(entry), uint64(le.Uint32(entry[8:]))
}

// Span returns the shortest range that covers a parsed list.
func (r Ranges) Span() (offset, length uint64) {
	offset, _ = r.At(0)
	last, n := r.At(r.Len() - 1)
	return offset, last + n - offset
}

// check validates the list, and returns the sum of its lengths.
func (r Ranges) check(k Kind) (total uint64, err error) {
	if len(r) == 0 || len(r)%RangeSize != 0 {
		return 0, malformed(k, "a list of ranges of %d bytes", len(r))
	}
	var end uint64
	for i := range r.Len() {
		offset, length := r.At(i)
		if length == 0 || offset < end || offset > math.MaxUint64-length {
			return 0, malformed(k, "range %d, of %d bytes at %d, is empty, out of order or too high", i, length, offset)
		}
		end = offset + length
		total += length
	}
	return total, nil
}

// PutPack is a chunk of a put that fills several ranges. Its body is their list, and then their bytes end to end.
type PutPack struct {
	Op     OpID
	Token  Token
	Region uint64
	Total  uint64 // bytes of the whole operation
	Count  uint16 // of ranges
	Size   uint32 // bytes in those ranges
	// Notify and Unhurried are as in a Chunk.
	Notify, Unhurried bool
}

// Append appends the header.
func (f *PutPack) Append(b []byte) []byte {
	h := Header{Kind: KindPutPack, Body: uint32(f.Count)*RangeSize + f.Size}
	if f.Notify {
		h.Flags = FlagNotify
	}
	if f.Unhurried {
		h.Flags |= FlagUnhurried
	}
	b, head := appendHeader(b, h)
	le.PutUint64(head[8:], uint64(f.Op))
	copy(head[16:32], f.Token[:])
	le.PutUint64(head[32:], f.Region)
	le.PutUint64(head[40:], f.Total)
	le.PutUint16(head[48:], f.Count)
	return b
}

// ParsePutPack reads the frame. The rest of body after the ranges is the payload. Bounds and rights are the region table's to check.
func ParsePutPack(h Header, head, body []byte) (PutPack, Ranges, error) {
	if err := (frame{h, head, body}).check(KindPutPack, 50); err != nil {
		return PutPack{}, nil, err
	}
	f := PutPack{
		Op:        OpID(le.Uint64(head[8:])),
		Token:     Token(head[16:32]),
		Region:    le.Uint64(head[32:]),
		Total:     le.Uint64(head[40:]),
		Count:     le.Uint16(head[48:]),
		Notify:    h.Flags&FlagNotify != 0,
		Unhurried: h.Flags&FlagUnhurried != 0,
	}
	ranges := Ranges(body[:min(int(f.Count)*RangeSize, len(body))])
	f.Size = uint32(len(body) - len(ranges))
	size, err := ranges.check(KindPutPack)
	if err == nil && (size != uint64(f.Size) || size > f.Total) {
		err = malformed(KindPutPack, "ranges of %d bytes, with a payload of %d and a total of %d", size, f.Size, f.Total)
	}
	return f, ranges, err
}

// GetList is a GetRequest for several ranges, whose list is its body. The reply has their bytes end to end.
type GetList struct {
	Op         OpID
	Token      Token
	Region     uint64
	Count      uint16 // of ranges, 2 to MaxRanges
	Background bool   // the reply yields to other transfers
}

// Append appends the header.
func (f *GetList) Append(b []byte) []byte {
	h := Header{Kind: KindGetList, Body: uint32(f.Count) * RangeSize}
	if f.Background {
		h.Flags = flagBackground
	}
	b, head := appendHeader(b, h)
	le.PutUint64(head[8:], uint64(f.Op))
	copy(head[16:32], f.Token[:])
	le.PutUint64(head[32:], f.Region)
	return b
}

// ParseGetList reads the frame. Bounds and rights are the region table's to check.
func ParseGetList(h Header, head, body []byte) (GetList, Ranges, error) {
	if err := (frame{h, head, body}).check(KindGetList, 40); err != nil {
		return GetList{}, nil, err
	}
	ranges := Ranges(body)
	_, err := ranges.check(KindGetList)
	return GetList{
		Op:         OpID(le.Uint64(head[8:])),
		Token:      Token(head[16:32]),
		Region:     le.Uint64(head[32:]),
		Count:      uint16(ranges.Len()),
		Background: h.Flags&flagBackground != 0,
	}, ranges, err
}

// GetPack is a chunk of the reply to a GetList. Unlike a GetData, it may span ranges.
type GetPack GetData

// Append appends the header.
func (f *GetPack) Append(b []byte) []byte {
	at := len(b)
	b = (*GetData)(f).Append(b)
	b[at] = byte(KindGetPack)
	return b
}

// ParseGetPack reads the frame, whose body is the payload.
func ParseGetPack(h Header, head, body []byte) (GetPack, error) {
	if err := (frame{h, head, body}).check(KindGetPack, 32); err != nil {
		return GetPack{}, err
	}
	f, err := parseReply(h, head)
	return GetPack(f), err
}
