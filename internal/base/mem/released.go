package mem

import (
	"errors"
	"unsafe"
)

// ErrReleased is actors.ErrReleased.
var ErrReleased = errors.New("buffer was released")

var released [1]byte

// Released returns an empty slice that stands for the memory of a buffer which has ended.
func Released() []byte { return released[:0:0] }

// CheckLive returns ErrReleased for the result of Released, which a transfer would otherwise take for zero bytes.
func CheckLive(b []byte) error {
	if unsafe.SliceData(b) == &released[0] {
		return ErrReleased
	}
	return nil
}
