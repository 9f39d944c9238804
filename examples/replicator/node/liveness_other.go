//go:build !linux

package node

import (
	"errors"
	"net"
)

func inspect(net.Conn) (socketState, error) { return socketState{}, errors.ErrUnsupported }

func limitBackoff(*net.TCPConn) error { return nil }
