//go:build !linux

package node

import (
	"errors"
	"net"
)

func inspect(net.Conn) (socketState, error) { return socketState{}, errors.ErrUnsupported }

func inspectSends(net.Conn) (sendState, error) { return sendState{}, errors.ErrUnsupported }

func limitBackoff(*net.TCPConn) error { return nil }
