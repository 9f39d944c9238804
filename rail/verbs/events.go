//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"github.com/ebitengine/purego"
)

// What a card tells by itself, of the library's enumeration.
const (
	eventQueueFull   = 0 // of completions
	eventQueueFatal  = 1
	eventQueueRefuse = 2
	eventQueueAccess = 3
	eventCardFatal   = 8
	eventPortDown    = 10
)

// EventError is why a connection ends whose card said that it cannot go on.
type EventError struct {
	Event uint32
	Port  Port
}

func (e *EventError) Error() string {
	what := "event " + fmt.Sprint(e.Event)
	switch e.Event {
	case eventQueueFull:
		what = "completion queue overrun"
	case eventQueueFatal:
		what = "fatal queue pair error"
	case eventQueueRefuse:
		what = "invalid request from the peer"
	case eventQueueAccess:
		what = "the peer used an invalid or revoked key"
	case eventCardFatal:
		what = "the device has failed"
	case eventPortDown:
		what = "the port is down"
	}
	return fmt.Sprintf("verbs: asynchronous event on %s: %s", e.Port, what)
}

// Unwrap says what it amounts to for those who know nothing of cards.
func (e *EventError) Unwrap() error {
	switch e.Event {
	case eventCardFatal:
		return syscall.ENODEV
	case eventPortDown:
		return syscall.ENETDOWN
	}
	return nil
}

// asyncEvent is struct ibv_async_event.
type asyncEvent struct {
	element uint64 // a pointer, or a port's number
	kind    uint32
	_       uint32
}

// events are those of one card. Next belongs to one goroutine.
type events struct {
	card *Card
	file *os.File // a duplicate of the card's descriptor, in the runtime's poller
	raw  syscall.RawConn
	next asyncEvent
}

// events begins to take the card's events. They are closed before the card is.
func (c *Card) events() (*events, error) {
	file, raw, err := pollable(c.context, contextAsyncFD, "verbs-events")
	if err != nil {
		return nil, err
	}
	return &events{card: c, file: file, raw: raw}, nil
}

// pollable puts a duplicate of a descriptor of the library's into the runtime's poller. The library keeps its own.
func pollable(of, offset uintptr, name string) (*os.File, syscall.RawConn, error) {
	fd, err := syscall.Dup(int(int32(word32(of, offset))))
	if err != nil {
		return nil, nil, fmt.Errorf("duplicating the descriptor of %s: %w", name, err)
	}
	syscall.CloseOnExec(fd)
	if err := syscall.SetNonblock(fd, true); err != nil {
		return nil, nil, errors.Join(err, syscall.Close(fd))
	}
	file := os.NewFile(uintptr(fd), name)
	raw, err := file.SyscallConn()
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, raw, nil
}

// wait gives the first event after which the card's queue pair cannot go on, or an error where they are closed.
func (e *events) wait() error {
	for {
		if err := e.raw.Read(func(uintptr) bool { return e.take() }); err != nil {
			return err
		}
		switch e.next.kind {
		case eventPortDown:
			if e.next.element&0xff != uint64(e.card.port.Port) {
				continue
			}
		case eventQueueFull, eventQueueFatal, eventQueueRefuse, eventQueueAccess, eventCardFatal:
		default:
			continue
		}
		return &EventError{Event: e.next.kind, Port: e.card.port}
	}
}

// take takes one event; false: there is none.
func (e *events) take() bool {
	if e.card.quirks.eventsRacePolls {
		e.card.polls.Lock()
		defer e.card.polls.Unlock()
	}
	lib := e.card.lib
	r, _, _ := purego.SyscallN(lib.getAsync, e.card.context, uintptr(unsafe.Pointer(&e.next)))
	if int32(r) != 0 {
		return false
	}
	_, _, _ = purego.SyscallN(lib.ackAsync, uintptr(unsafe.Pointer(&e.next)))
	return true
}

func (e *events) close() { _ = e.file.Close() }
