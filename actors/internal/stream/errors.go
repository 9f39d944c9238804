package stream

import (
	"errors"
	"strconv"
)

// Package actors exports and documents these errors.
var (
	ErrStreamClosed   = errors.New("the other end of the stream has been closed: open another one")
	ErrStreamReset    = errors.New("the other end has reset the stream: what was under way is lost, open another one")
	ErrStreamBroken   = errors.New("actors: stream broken, written data was not sent")
	ErrStreamProtocol = errors.New("the peer broke the rules of streams: bring both nodes to one version")
	ErrServiceInUse   = errors.New("this node listens for that service already: close the other listener, or take another name")
	ErrServiceName    = errors.New("a service's name has 1 to " + strconv.Itoa(MaxService) + " bytes")
	ErrNoService      = errors.New("that node does not listen for this service: is its name right, and has it called Listen?")
	ErrServiceBusy    = errors.New("that node takes no more streams for this service now: try again later, or raise its Config.MaxStreams")
)
