//go:build linux && (amd64 || arm64) && !noverbs

package rdmacheck

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"railyard/rail"
)

// The target cannot stop itself, because its shell would take that for a suspended job. It runs a copy of its program instead, which
// connects one queue pair, and is then stopped and finally killed.

// ownerVariable marks that copy, and has the target's bindings.
const ownerVariable = "RAILYARD_QUEUE_OWNER"

func init() {
	if rails, isOwner := os.LookupEnv(ownerVariable); isOwner {
		if err := ownQueue(rails, os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, "rdma-check:", err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}

// ownQueue answers one openRequest, and keeps the queue pair until its input ends.
func ownQueue(rails string, in io.Reader, out io.Writer) error {
	var t target
	var open openRequest
	if err := errors.Join(json.Unmarshal([]byte(rails), &t.rails), binary.Read(in, binary.BigEndian, &open)); err != nil {
		return err
	}
	if err := binary.Write(out, binary.BigEndian, t.handleQueue(requestOpenQueue, open)); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, in)
	return errors.Join(err, t.closeQueue())
}

// ownerProcess is the target's handle on the copy.
type ownerProcess struct {
	command *exec.Cmd
	in      io.Writer
	out     io.Reader
}

// startOwner is a variable because the devices of a stand-in for libibverbs exist in one process only.
var startOwner = func(rails []rail.Binding) (queueOwner, error) {
	encoded, err := json.Marshal(rails)
	if err != nil {
		return nil, err
	}
	p := &ownerProcess{command: exec.Command("/proc/self/exe")}
	p.command.Env = append(os.Environ(), ownerVariable+"="+string(encoded))
	p.command.Stderr = os.Stderr
	p.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a stopped process does not notice the end of its input
	if p.in, err = p.command.StdinPipe(); err != nil {
		return nil, err
	}
	if p.out, err = p.command.StdoutPipe(); err != nil {
		return nil, err
	}
	if err := p.command.Start(); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *ownerProcess) open(open openRequest) (queueInfo, error) {
	process := p.command.Process
	overdue := time.AfterFunc(connectWait, func() { _ = process.Kill() })
	defer overdue.Stop()
	var reply queueReply
	if err := errors.Join(binary.Write(p.in, binary.BigEndian, open), binary.Read(p.out, binary.BigEndian, &reply)); err != nil {
		return queueInfo{}, fmt.Errorf("the second process did not respond: %w", err)
	}
	if text := reply.failure(); text != "" {
		return queueInfo{}, errors.New(text)
	}
	if err := process.Signal(syscall.SIGSTOP); err != nil {
		return queueInfo{}, err
	}
	var state unix.Siginfo
	if err := unix.Waitid(unix.P_PID, process.Pid, &state, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil); err != nil {
		return queueInfo{}, err
	}
	const stopped = 5 // CLD_STOPPED
	if state.Code != stopped {
		return queueInfo{}, errors.New("the second process has ended")
	}
	return reply.Queue, nil
}

func (p *ownerProcess) close() error {
	err := p.command.Process.Kill()
	_ = p.command.Wait() // it reports the signal
	return err
}
