package stream

import (
	"errors"
	"fmt"
	"strconv"

	"railyard/internal/base/cause"
)

// Package actors exports and documents these errors.
var (
	ErrStreamClosed   = errors.New("stream closed by peer")
	ErrStreamReset    = errors.New("stream reset by peer")
	ErrStreamBroken   = errors.New("stream broken, written data was not sent")
	ErrStreamProtocol = errors.New("stream protocol violation")
	ErrServiceInUse   = errors.New("service already has a listener on this node")
	ErrServiceName    = errors.New("service name must have 1 to " + strconv.Itoa(MaxService) + " bytes")
	ErrNoService      = errors.New("peer has no listener for this service")
	ErrServiceBusy    = errors.New("peer cannot accept more streams")
)

// errUnserved also matches ErrStreamClosed, without printing it.
var errUnserved = cause.Mark(fmt.Errorf("%w, which has closed it unread", ErrStreamReset), ErrStreamClosed)
