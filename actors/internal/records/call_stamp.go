package records

import (
	"encoding/binary"
	"slices"
	"time"

	"railyard/internal/base/peerclock"
	"railyard/wire"
)

// A stamp is the first header of a reply. It has the nanoseconds since the request arrived, in eight bytes. It needs no wire feature: calls
// and futures of every release discard the headers of a reply.
const (
	stampKey  = "\x0frailyard-served\x08" // with its own length and the value's
	stampSize = len(stampKey) + 8
)

// Stamp puts a stamp in front of a reply's encoded headers, unless they are too long for that. It may reuse their memory.
func Stamp(headers []byte, arrived peerclock.Time) []byte {
	if len(headers)+stampSize > wire.MaxHeaders {
		return headers
	}
	var stamp [stampSize]byte
	binary.LittleEndian.PutUint64(stamp[copy(stamp[:], stampKey):], uint64(peerclock.Now()-arrived))
	return slices.Insert(headers, 0, stamp[:]...)
}

// Unstamped returns encoded headers without their stamp.
func Unstamped(headers []byte) []byte {
	if _, ok := served(headers); ok {
		return headers[stampSize:]
	}
	return headers
}

// served returns the time in a stamp, and reports whether the headers have one.
func served(headers []byte) (time.Duration, bool) {
	if len(headers) < stampSize || string(headers[:len(stampKey)]) != stampKey {
		return 0, false
	}
	return max(time.Duration(binary.LittleEndian.Uint64(headers[len(stampKey):])), 0), true
}
