package rma

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log/slog"

	"railyard/internal/base/cause"
	"railyard/wire"
)

// Ref refers to a range of memory on some node: it holds that node's address and incarnation, a [Key], and the range. Pass it to
// actors.Node.Put or Get on any node.
//
// A Ref is its own encoding, so it travels as it is: in a protobuf bytes field, in a JSON message, or as a message by itself. Treat
// the bytes as opaque, and use [Ref.Len] and [Ref.Slice] rather than len and slice expressions. Bytes that are not a Ref are rejected with
// [ErrMalformed].
//
// It is a secret, like its key. Packages fmt and slog print only a fingerprint, as long as the value has this type.
type Ref []byte

// A Ref, big endian:
//
//	0 version u8 | 1 blocks u24 | 4 checksum u32 (CRC-32C of all the rest) | 8 offset u64 | 16 length u64
//	24 incarnation, 16 bytes | 40 key, KeySize bytes | 80 the node's address
//
// blocks is 0 unless the region is joined.
const (
	refVersion       = 0x81 // differs from every version of a key, so that one is not taken for the other
	refMaxBlocks     = 1<<24 - 1
	refAtSum         = 4
	refAtOffset      = 8
	refAtLength      = 16
	refAtIncarnation = 24
	refAtKey         = refAtIncarnation + len(wire.NodeID{})
	refAtNode        = refAtKey + KeySize
)

// RefFields is a decoded [Ref], for use with the operations of an endpoint.
type RefFields struct {
	// Node is the address in the PIDs of the node that has the memory. Incarnation identifies that run of its process.
	Node        string
	Incarnation wire.NodeID
	// Key is the key of the whole region. Offset and Len select a range of it.
	Key         Key
	Offset, Len uint64
}

// Ref encodes the fields. It returns nil if the key is not valid.
func (f RefFields) Ref() Ref {
	r := make([]byte, refAtKey, refAtNode+len(f.Node))
	binary.BigEndian.PutUint32(r, refVersion<<24|f.Key.blocks)
	binary.BigEndian.PutUint64(r[refAtOffset:], f.Offset)
	binary.BigEndian.PutUint64(r[refAtLength:], f.Len)
	copy(r[refAtIncarnation:], f.Incarnation[:])
	r, err := f.Key.AppendBinary(r)
	if err != nil {
		return nil
	}
	r = append(r, f.Node...)
	binary.BigEndian.PutUint32(r[refAtSum:], refSum(r))
	return r
}

func refSum(r []byte) uint32 {
	return crc32.Update(crc32.Update(0, castagnoli, r[:refAtSum]), castagnoli, r[refAtOffset:])
}

// Fields decodes the Ref. The error wraps [ErrMalformed].
func (r Ref) Fields() (RefFields, error) {
	switch {
	case len(r) == 0:
		return RefFields{}, cause.Reword(ErrMalformed, "the Ref is empty")
	case len(r) <= refAtNode || r[0] != refVersion || binary.BigEndian.Uint32(r[refAtSum:]) != refSum(r):
		return RefFields{}, cause.Reword(ErrMalformed, "these %d bytes are not a Ref", len(r))
	}
	f := RefFields{
		Node: string(r[refAtNode:]), Incarnation: wire.NodeID(r[refAtIncarnation:refAtKey]),
		Offset: binary.BigEndian.Uint64(r[refAtOffset:]), Len: binary.BigEndian.Uint64(r[refAtLength:]),
	}
	if err := f.Key.UnmarshalBinary(r[refAtKey:refAtNode]); err != nil {
		return RefFields{}, err
	}
	f.Key.blocks = binary.BigEndian.Uint32(r) & refMaxBlocks
	if f.Key.blocks > MaxPieces || f.Key.blocks > 0 && f.Key.length%uint64(f.Key.blocks) != 0 {
		return RefFields{}, cause.Reword(ErrMalformed, "the Ref's blocks do not add up to its region")
	}
	if f.Offset > f.Key.length || f.Len > f.Key.length-f.Offset {
		return RefFields{}, cause.Reword(ErrMalformed, "the Ref's range exceeds its region")
	}
	return f, nil
}

// Len returns the length of the range in bytes, or 0 if the Ref is not valid.
func (r Ref) Len() int {
	f, _ := r.Fields()
	return int(f.Len)
}

// Slice returns a Ref to length bytes of the range, starting at offset. The error wraps [ErrBounds] or [ErrMalformed].
//
// The range guards against mistakes, and is not a security boundary: the result still holds the key of the whole region.
func (r Ref) Slice(offset, length int) (Ref, error) {
	f, err := r.Fields()
	if err != nil {
		return nil, err
	}
	if offset < 0 || length < 0 || uint64(offset)+uint64(length) > f.Len {
		return nil, cause.Reword(ErrBounds, "%d bytes at offset %d exceed the reference's %d", length, offset, f.Len)
	}
	f.Offset, f.Len = f.Offset+uint64(offset), uint64(length)
	return f.Ref(), nil
}

// String returns the node, the range and the key's fingerprint.
func (r Ref) String() string {
	f, err := r.Fields()
	if err != nil {
		return "ref(not valid)"
	}
	return fmt.Sprintf("ref(%q, %d bytes at %d of %s)", f.Node, f.Len, f.Offset, f.Key)
}

// Format writes String whatever the verb, so that no verb shows the token.
func (r Ref) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(r.String())) }

// LogValue implements slog.LogValuer, so that a JSON log shows the fingerprint too.
func (r Ref) LogValue() slog.Value { return slog.StringValue(r.String()) }

// LogValue implements slog.LogValuer, so that a JSON log shows the fingerprint too.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.String()) }

// MarshalJSON returns the result of MarshalBinary as a base64 string, which includes the token, or null for the zero key. A logger that
// encodes a whole message as JSON therefore shows the keys inside it.
func (k Key) MarshalJSON() ([]byte, error) {
	if k.IsZero() {
		return []byte("null"), nil
	}
	b, err := k.MarshalBinary()
	if err != nil {
		return nil, err
	}
	return append(base64.StdEncoding.AppendEncode([]byte{'"'}, b), '"'), nil
}

// UnmarshalJSON parses the output of MarshalJSON. It also accepts {}, which stored data may have for a key, as the zero key.
// The error wraps [ErrMalformed].
func (k *Key) UnmarshalJSON(text []byte) error {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) == nil && len(members) == 0 { // null or {}
		return nil
	}
	var b []byte
	if json.Unmarshal(text, &b) != nil { // its error could quote the token
		return cause.Reword(ErrMalformed, "a key in JSON is a base64 string")
	}
	return k.UnmarshalBinary(b)
}
