package splice

import (
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Pipes count against fs.pipe-user-pages-soft, which all processes of a user share. These limits take a sixteenth of its default.
const (
	maxPipes = 16
	pipeSize = 256 << 10
)

var errNoPipe = fmt.Errorf("all %d pipes for streams are in use", maxPipes)

// pipe carries references to pages on their way to a socket. What the socket does not take is spliced to null.
type pipe struct{ read, write, null int }

func openPipe() (*pipe, error) {
	null, err := unix.Open(os.DevNull, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: os.DevNull, Err: err}
	}
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		_ = unix.Close(null)
		return nil, os.NewSyscallError("pipe2", err)
	}
	p := &pipe{read: ends[0], write: ends[1], null: null}
	if _, err := unix.FcntlInt(uintptr(p.write), unix.F_SETPIPE_SZ, pipeSize); err != nil {
		p.close() // it may hold as little as two pages, and would be slower than copying
		return nil, fmt.Errorf("growing a pipe (see fs.pipe-user-pages-soft and fs.pipe-max-size): %w", err)
	}
	return p, nil
}

func (p *pipe) close() {
	for _, fd := range []int{p.read, p.write, p.null} {
		_ = unix.Close(fd)
	}
}

// pipeSet lends a pipe to each call of Send. Those never block, so a process needs no more pipes than it has processors.
//
// Owner: mu. Invariant: an idle pipe is empty, since its next user may write to another socket.
type pipeSet struct {
	mu      sync.Mutex
	idle    []*pipe
	lent    int
	pages   int   // that are mapped
	refused error // why this process may not splice
}

func (s *pipeSet) take() (p *pipe, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch last := len(s.idle) - 1; {
	case s.refused != nil:
		err = s.refused
	case last >= 0:
		p = s.idle[last]
		s.idle = s.idle[:last]
	case s.lent == maxPipes:
		err = errNoPipe
	default:
		p, err = openPipe()
	}
	if err == nil {
		s.lent++
	}
	return p, err
}

// put takes back a pipe that still has so many bytes.
func (s *pipeSet) put(p *pipe, left int) {
	if left > 0 {
		n, errno := p.drain(uintptr(p.null), left)
		left -= n
		if forbidden(errno) {
			s.refuse(os.NewSyscallError("splice", errno))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lent--
	if left == 0 {
		s.idle = append(s.idle, p)
	} else {
		p.close()
	}
}

// retain counts a mapped page.
func (s *pipeSet) retain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pages++
}

// release undoes retain, and closes the pipes after the last page.
func (s *pipeSet) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pages--
	if s.pages == 0 {
		for _, p := range s.idle {
			p.close()
		}
		s.idle = nil
	}
}

// refuse ends all splicing. A system call filter is never lifted.
func (s *pipeSet) refuse(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refused = cause
}

func (s *pipeSet) refusal() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused
}
