package rma

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"

	"railyard/internal/base/cause"
	"railyard/wire"
)

// Key grants its holder access to a remote region. It is a secret. It travels in a JSON message as it is, and in any other with
// [Key.MarshalBinary]. A [Ref] also names the node.
//
// Packages fmt and slog print only a fingerprint, unless the key is in an unexported struct field, where fmt bypasses its methods.
type Key struct {
	region uint64
	length uint64
	token  wire.Token
	// blocks counts those of a joined region, and is otherwise 0. It travels in a Ref, but not in a marshaled key.
	blocks uint32
	rights Rights
	// Go copies 16 bytes at a time, and the rest by a store over the last ones: a processor then waits before it reads the copy.
	_ [11]byte
}

const (
	// TokenSize is the length of a key's secret in bytes.
	TokenSize = len(wire.Token{})
	// KeySize is the length of a marshaled key in bytes.
	KeySize = 40

	keyVersion = 1
)

// A marshaled key, big endian:
//
//	0 version u8 | 1 rights u8 | 2 zero u16 | 4 checksum u32 (CRC-32C of all the rest)
//	8 region u64 | 16 length u64 | 24 token, 16 bytes
const (
	keyAtSum    = 4
	keyAtRegion = 8
	keyAtLength = 16
	keyAtToken  = 24
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// KeyConfig holds the fields of a [Key].
type KeyConfig struct {
	Region uint64
	Token  wire.Token
	Len    uint64
	Rights Rights
}

// NewKey assembles a key from its fields. Applications get keys from [Region.Key].
func NewKey(c KeyConfig) Key {
	return Key{region: c.Region, token: c.Token, length: c.Len, rights: c.Rights}
}

// Region returns the region's number on its node.
func (k Key) Region() uint64 { return k.region }

// Token returns the secret. Keep it out of logs and errors.
func (k Key) Token() wire.Token { return k.token }

// Len returns the region's length in bytes.
func (k Key) Len() uint64 { return k.length }

// Rights returns the access that the key grants.
func (k Key) Rights() Rights { return k.rights }

// Joined reports whether the key is that of a region of several blocks. A key from [Key.UnmarshalBinary] or [NewKey] does not know that.
func (k Key) Joined() bool { return k.blocks > 0 }

// IsZero reports whether k is the zero key, which grants nothing.
func (k Key) IsZero() bool { return k.Equal(Key{}) }

// Equal reports whether two keys are the same. It compares their tokens in constant time.
func (k Key) Equal(other Key) bool {
	same := subtle.ConstantTimeCompare(k.token[:], other.token[:]) == 1
	return same && k.region == other.region && k.length == other.length && k.rights == other.rights
}

// String returns the region, length, rights and a fingerprint.
func (k Key) String() string {
	sum := sha256.Sum256(k.token[:])
	return fmt.Sprintf("key(region %d, %d bytes, %s, #%s)",
		k.region, k.length, k.rights, hex.EncodeToString(sum[:4]))
}

// GoString returns the same text as String.
func (k Key) GoString() string { return k.String() }

// Format writes String whatever the verb, so that no verb shows the token.
func (k Key) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(k.String())) }

// MarshalBinary returns [KeySize] bytes, which include the unencrypted token. It fails for the zero key and for unknown rights.
func (k Key) MarshalBinary() ([]byte, error) { return k.AppendBinary(make([]byte, 0, KeySize)) }

// AppendBinary appends the result of MarshalBinary to b.
func (k Key) AppendBinary(b []byte) ([]byte, error) {
	if k.length == 0 || !k.rights.valid() {
		return b, fmt.Errorf("cannot marshal %s (use a key from Region.Key)", k)
	}
	var out [KeySize]byte
	out[0], out[1] = keyVersion, byte(k.rights)
	binary.BigEndian.PutUint64(out[keyAtRegion:], k.region)
	binary.BigEndian.PutUint64(out[keyAtLength:], k.length)
	copy(out[keyAtToken:], k.token[:])
	binary.BigEndian.PutUint32(out[keyAtSum:], keySum(out[:]))
	return append(b, out[:]...), nil
}

// UnmarshalBinary parses the output of MarshalBinary. On an error, which wraps [ErrMalformed], k is unchanged.
func (k *Key) UnmarshalBinary(b []byte) error {
	if len(b) != KeySize {
		return cause.Reword(ErrMalformed, "a key has %d bytes, not %d", KeySize, len(b))
	}
	if b[0] != keyVersion {
		return cause.Reword(ErrMalformed, "key version %d, expected %d",
			b[0], keyVersion)
	}
	if binary.BigEndian.Uint32(b[keyAtSum:]) != keySum(b) {
		return cause.Reword(ErrMalformed, "key checksum mismatch")
	}
	got := Key{
		rights: Rights(b[1]),
		region: binary.BigEndian.Uint64(b[keyAtRegion:]),
		length: binary.BigEndian.Uint64(b[keyAtLength:]),
		token:  wire.Token(b[keyAtToken:]),
	}
	switch {
	case b[2] != 0 || b[3] != 0:
		return cause.Reword(ErrMalformed, "key has reserved bytes set")
	case !got.rights.valid():
		return cause.Reword(ErrMalformed, "key has %s", got.rights)
	case got.length == 0:
		return cause.Reword(ErrMalformed, "key has zero length")
	}
	*k = got
	return nil
}

// keySum covers everything but the sum itself.
func keySum(b []byte) uint32 {
	sum := crc32.Update(0, castagnoli, b[:keyAtSum])
	return crc32.Update(sum, castagnoli, b[keyAtRegion:])
}
