package tcp

import (
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"railyard/rail/splice"
)

const (
	// minSplice is the length from which passing a buffer's pages costs less than copying it. It must exceed the payloads of 2 KiB whose
	// checksums a peer verifies even after a recall, when their buffer may have been reused.
	minSplice = 32 << 10
	// maxCorked is the most that waits in the socket for the payload behind it. More could fill the socket, with nothing in flight.
	maxCorked = 512
)

func bytesOf(v unix.Iovec) []byte { return unsafe.Slice(v.Base, v.Len) }

func spliceable(v unix.Iovec) bool { return v.Len >= minSplice && splice.Owns(bytesOf(v)) }

// writeVector is writev of size bytes, except that the socket does not copy the buffers of package splice. It may return both a count and
// an error, because a socket reports the cause of its failure only once.
func writeVector(fd uintptr, iov []unix.Iovec, size int) (sent int, errno unix.Errno) {
	for {
		i := slices.IndexFunc(iov, spliceable)
		if i < 0 {
			break
		}
		n, complete, errno := writeAhead(fd, iov[:i])
		sent += n
		if !complete {
			return sent, errno
		}
		payload := bytesOf(iov[i])
		n, errno = splice.Send(fd, payload)
		sent += n
		if errno != 0 || sent == size {
			return sent, errno
		}
		if n < len(payload) {
			iov = iov[i:]
			iov[0].Base = &payload[n]
			iov[0].SetLen(len(payload) - n)
			break
		}
		iov = iov[i+1:]
	}
	n, errno := vectored(unix.SYS_WRITEV, fd, iov, size-sent)
	return sent + n, errno
}

// writeAhead copies the buffers that precede a spliced payload. If they are only headers, they share a packet with it.
func writeAhead(fd uintptr, iov []unix.Iovec) (sent int, complete bool, errno unix.Errno) {
	size := 0
	for _, v := range iov {
		size += int(v.Len)
	}
	switch {
	case size > maxCorked:
		sent, errno = vectored(unix.SYS_WRITEV, fd, iov, size)
	case size > 0:
		sent, errno = writeCorked(fd, iov)
	}
	return sent, sent == size, errno
}

func writeCorked(fd uintptr, iov []unix.Iovec) (int, unix.Errno) {
	m := unix.Msghdr{Iov: &iov[0]}
	m.SetIovlen(len(iov))
	for {
		n, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&m)), unix.MSG_MORE|unix.MSG_NOSIGNAL)
		if errno != unix.EINTR {
			return max(int(n), 0), errno
		}
	}
}
