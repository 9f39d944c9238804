package tcp

import (
	"errors"

	"golang.org/x/sys/unix"
)

// This file: what macOS has in place of Linux's socket calls, and what it lacks.

// betterCongestion keeps the system's.
func betterCongestion(int) string { return "" }

func setCongestion(int, string) error { return errors.ErrUnsupported }

// abort wakes whoever waits for the socket; the close that follows it drops both queues and sends a reset. Until then what is queued may
// still go out, which nobody relies on: a lost generation is over when the peer has said how far it got.
func abort(fd uintptr) {
	_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1, Linger: 0})
	_ = unix.Shutdown(int(fd), unix.SHUT_RDWR)
}

// unacked gives the bytes in the send queue.
func unacked(fd uintptr) (int, error) {
	return unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_NWRITE)
}
