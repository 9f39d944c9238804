package tcp

import (
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// betterCongestion gives what beats the system's default between fast hosts; empty: keep it.
func betterCongestion(fd int) string {
	name, err := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
	if err == nil && strings.HasPrefix(name, "bbr") {
		return "cubic"
	}
	return ""
}

func setCongestion(fd int, name string) error {
	return unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, name)
}

// abort dissolves the connection in the kernel, whatever calls on the descriptor are in progress: both queues
// are dropped, a reset goes out, and whoever waits for the socket is woken. The linger time does the same at the
// close, should the kernel refuse to disconnect.
func abort(fd uintptr) {
	_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1, Linger: 0})
	nobody := unix.RawSockaddr{Family: unix.AF_UNSPEC}
	// Not a raw system call: a read or write in progress on another thread holds the socket for the time of a
	// memory copy.
	_, _, _ = unix.Syscall(unix.SYS_CONNECT, fd, uintptr(unsafe.Pointer(&nobody)), unsafe.Sizeof(nobody))
}

// unacked gives the bytes in the send queue, sent or not, that the peer's kernel has not acknowledged.
func unacked(fd uintptr) (int, error) { return unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) }
