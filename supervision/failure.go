package supervision

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"railyard/internal/base/cause"
)

// Class is the category of a failure, which indicates whether a retry can help.
type Class uint8

const (
	// Transient means that the connection ended but the path works: a reset, EOF, or a refused dial.
	Transient Class = iota
	// Path means that packets do not get through: a timeout, no route, or a NIC that is down.
	Path
	// Peer means that the peer shut down, restarted, or refused the rail permanently.
	Peer
	// Bug means an unexpected panic or a protocol violation.
	Bug
)

// String returns the name used in logs and events.
func (c Class) String() string {
	switch c {
	case Transient:
		return "transient"
	case Path:
		return "path"
	case Peer:
		return "peer"
	case Bug:
		return "bug"
	default:
		return "class " + strconv.Itoa(int(c))
	}
}

// Causes of a [Failure] of class [Peer].
var (
	// ErrGoodbye means that the peer closed the session.
	ErrGoodbye = errors.New("peer closed the session")
	// ErrNewIncarnation means that a new process has the peer's address.
	ErrNewIncarnation = errors.New("peer restarted")
	// ErrRefused means that the peer refused the rail permanently. Compare the nodes' versions, secrets and limits.
	ErrRefused = errors.New("peer refused the rail permanently")
)

// Failure describes a lost connection or a failed attempt to connect. A transport gives its supervisor a *Failure as the reason.
type Failure struct {
	// Rail is the rail's name; Local and Remote are the two devices' addresses.
	Rail, Local, Remote string
	// Generation identifies the lost connection. It is 0 for a failed attempt.
	Generation uint64
	Class      Class
	// Err is the cause.
	Err error
	// At is when it was noticed, since the node's start.
	At time.Duration
}

// Error names the rail, both ends and the cause.
func (f Failure) Error() string {
	var b strings.Builder
	b.WriteString("rail")
	if f.Rail != "" {
		b.WriteString(" " + f.Rail)
	}
	if f.Local != "" || f.Remote != "" {
		fmt.Fprintf(&b, " (%s to %s)", orUnknown(f.Local), orUnknown(f.Remote))
	}
	if f.Generation != 0 {
		fmt.Fprintf(&b, " lost generation %d", f.Generation)
	} else {
		b.WriteString(" did not come up")
	}
	fmt.Fprintf(&b, ", %s failure", f.Class)
	if f.Err != nil {
		b.WriteString(": " + cause.Brief(f.Err).Error())
	}
	return b.String()
}

// Unwrap returns the cause.
func (f Failure) Unwrap() error { return f.Err }

func orUnknown(address string) string {
	if address == "" {
		return "an unknown address"
	}
	return address
}

// PanicError is the cause of a [Failure] that was an unexpected panic.
type PanicError struct {
	// Value is the argument of panic.
	Value any
}

// Error shows the value.
func (e *PanicError) Error() string {
	return fmt.Sprintf("panic: %v", e.Value)
}

// Unwrap returns the value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}
