package nbd

import (
	"io"
	"net"
	"syscall"
	"unsafe"
)

// socket is a plain connection whose calls the scheduler is not told of. They never wait, but being told it wakes a thread to watch over
// them, which costs more than a small request does.
type socket struct {
	net.Conn
	raw syscall.RawConn
}

// quick gives the quickest way to read and write a connection.
func quick(c net.Conn) io.ReadWriter {
	if s, ok := c.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			return socket{c, raw}
		}
	}
	return c
}

// Read implements io.Reader.
func (s socket) Read(p []byte) (int, error) {
	n, err := s.call(s.raw.Read, syscall.SYS_READ, p)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

// Write implements io.Writer.
func (s socket) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var k int
		k, err = s.call(s.raw.Write, syscall.SYS_WRITE, p[n:])
		n += k
	}
	return n, err
}

// call makes a system call as soon as the socket is ready for it, as wait tells.
func (s socket) call(wait func(func(fd uintptr) bool) error, number uintptr, p []byte) (n int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	var errno syscall.Errno
	err = wait(func(fd uintptr) bool {
		for {
			var k uintptr
			k, _, errno = syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
			switch errno {
			case 0:
				n = int(k)
			case syscall.EINTR:
				continue
			case syscall.EAGAIN:
				return false
			default: // it is told below
			}
			return true
		}
	})
	if err == nil && errno != 0 {
		err = errno
	}
	return n, err
}
