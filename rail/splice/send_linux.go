package splice

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Send passes b, for which Owns is true, to a non-blocking socket, and returns how many bytes that took. If those are not all, errno is
// EAGAIN or the socket's error. Or it is 0: then splicing is not possible now, and the caller must copy the rest.
func Send(socket uintptr, b []byte) (sent int, errno unix.Errno) {
	usage := process.find(b).usage
	sent, errno, obstacle := process.pipes.send(socket, b)
	usage.Sent.Add(uint64(sent))
	if obstacle != nil {
		usage.Copied(obstacle)
	} else if sent > 0 {
		usage.obstacle.Store(nil)
	}
	return sent, errno
}

// send goes on after a short splice. A signal causes one too, and the poller reports room only after the socket has been full.
func (s *pipeSet) send(socket uintptr, b []byte) (sent int, errno unix.Errno, obstacle error) {
	p, err := s.take()
	if err != nil {
		return 0, 0, err
	}
	piped := 0
	defer func() { s.put(p, piped) }()
	for sent < len(b) {
		if piped == 0 {
			if piped, errno = p.fill(b[sent:]); piped == 0 {
				obstacle = os.NewSyscallError("vmsplice", errno)
				if forbidden(errno) {
					s.refuse(obstacle)
				}
				return sent, 0, obstacle
			}
		}
		n, errno := p.drain(socket, piped)
		switch {
		case errno != 0 && !forbidden(errno):
			return sent, errno, nil
		case n == 0: // a connection can end with EACCES too, so only put can tell whether the call is forbidden
			return sent, 0, os.NewSyscallError("splice", errno)
		}
		sent += n
		piped -= n
	}
	return sent, 0, nil
}

// forbidden reports whether errno is what a sandbox, or a kernel without the call, returns.
func forbidden(errno unix.Errno) bool {
	return errno == unix.EPERM || errno == unix.EACCES || errno == unix.ENOSYS || errno == unix.EINVAL || errno == unix.EOPNOTSUPP
}

// fill adds references to as much of b as fits.
func (p *pipe) fill(b []byte) (int, unix.Errno) {
	v := unix.Iovec{Base: &b[0]}
	v.SetLen(min(len(b), pipeSize))
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_VMSPLICE, uintptr(p.write), uintptr(unsafe.Pointer(&v)), 1, unix.SPLICE_F_NONBLOCK, 0, 0)
		if errno != unix.EINTR {
			return max(int(n), 0), errno
		}
	}
}

// drain moves up to size bytes to a descriptor.
func (p *pipe) drain(to uintptr, size int) (int, unix.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(p.read), 0, to, 0, uintptr(size), unix.SPLICE_F_NONBLOCK)
		if errno != unix.EINTR {
			return max(int(n), 0), errno
		}
	}
}
