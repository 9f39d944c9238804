package stream

import (
	"errors"
	"fmt"
	"strconv"
)

// Package actors exports and documents these errors.
var (
	ErrStreamClosed   = errors.New("actors: stream closed by peer")
	ErrStreamReset    = errors.New("actors: stream reset by peer")
	ErrStreamBroken   = errors.New("actors: stream broken, written data was not sent")
	ErrStreamProtocol = errors.New("actors: stream protocol violation")
	ErrServiceInUse   = errors.New("actors: service already has a listener on this node")
	ErrServiceName    = errors.New("actors: service name must have 1 to " + strconv.Itoa(MaxService) + " bytes")
	ErrNoService      = errors.New("actors: peer has no listener for this service")
	ErrServiceBusy    = errors.New("actors: peer cannot accept more streams")
)

// errUnserved also matches ErrStreamClosed, without printing it.
var errUnserved = fmt.Errorf("%w, which has closed it unread%.0w", ErrStreamReset, ErrStreamClosed)
