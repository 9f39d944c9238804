package verbs

import (
	"fmt"
	"strconv"
	"syscall"

	"railyard/rma"
)

// Status is how a request ended; 0 is well.
type Status uint32

// The endings that are told apart.
const (
	Flushed       Status = 5  // the queue pair was in the error state already
	RemoteInvalid Status = 9  // the peer's card could not take the request
	RemoteAccess  Status = 10 // the key is unknown there, or does not allow it
	RetriesOver   Status = 12 // the peer did not answer
	NotReadyOver  Status = 13 // the peer posted no receive
)

func (s Status) String() string {
	switch s {
	case Flushed:
		return "flushed, the queue pair was in the error state"
	case RemoteInvalid:
		return "the peer's HCA rejected the request"
	case RemoteAccess:
		return "remote access error: the peer's HCA rejected the key"
	case RetriesOver:
		return "retry count exceeded: no response from the peer's HCA"
	case NotReadyOver:
		return "RNR retry count exceeded: the peer posted no receive"
	}
	return "status " + strconv.Itoa(int(s)) + " of ibv_wc_status"
}

// StatusError is a request that failed. The queue pair can do nothing more.
type StatusError struct {
	Status Status
	Vendor uint32
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("verbs: %s (vendor %#x)", e.Status, e.Vendor)
}

// Unwrap says what the failure amounts to for those who know nothing of cards: rma.ErrAccess, or ETIMEDOUT where the peer's card
// was silent.
func (e *StatusError) Unwrap() error {
	switch e.Status {
	case RemoteAccess:
		return rma.ErrAccess
	case RetriesOver, NotReadyOver:
		return syscall.ETIMEDOUT
	case Flushed, RemoteInvalid:
	}
	return nil
}
