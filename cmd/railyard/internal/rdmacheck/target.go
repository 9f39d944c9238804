package rdmacheck

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"railyard/actors"
	"railyard/rma"
)

const service = "rdma-check"

// The target's region has two halves. Operations that must not land aim at the upper one.
const half = 1 << 20

// Byte values in the target's region.
const (
	reused  = 0xA5 // what the target writes when it takes the memory back
	payload = 0x11
	poison  = 0xDB // what a source holds once its put has been canceled
)

// A request is two bytes: one of these, and its argument.
const (
	requestRenew = iota // revoke, overwrite, register the same memory again, and return the key
	requestReuse        // count the argument in the upper half, and overwrite that
)

// idleLimit is how long the target waits for a request. It exceeds the two bandwidth measurements.
const idleLimit = 3 * MaxTime

// Serve answers checks, one at a time, until stop is called.
func Serve(node *actors.Node) (stop func(), err error) {
	l, err := node.Listen(service)
	if err != nil {
		return nil, fmt.Errorf("listen for RDMA checks: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			release := context.AfterFunc(ctx, func() { _ = conn.Close() })
			_ = answer(node, conn) // the initiator reports the closed stream
			release()
			_ = conn.Close()
		}
	}()
	return func() {
		_ = l.Close()
		cancel()
		<-done
	}, nil
}

type target struct {
	node   *actors.Node
	memory []byte
	region *rma.Region
}

func answer(node *actors.Node, conn net.Conn) (err error) {
	t := target{node: node, memory: make([]byte, 2*half)}
	defer func() { err = errors.Join(err, t.revoke()) }()
	for {
		var request [2]byte
		if err := conn.SetDeadline(time.Now().Add(idleLimit)); err != nil {
			return err
		}
		if _, err := io.ReadFull(conn, request[:]); err != nil {
			return err
		}
		reply, err := t.handle(request[0], request[1])
		if err != nil {
			return err
		}
		if _, err := conn.Write(reply); err != nil {
			return err
		}
	}
}

func (t *target) handle(request, value byte) (reply []byte, err error) {
	switch request {
	case requestRenew:
		if err := t.revoke(); err != nil {
			return nil, err
		}
		fill(t.memory, reused)
		if t.region, err = t.node.Register(t.memory, rma.RemoteRead|rma.RemoteWrite); err != nil {
			return nil, err
		}
		return t.region.Key().MarshalBinary()
	case requestReuse:
		n := bytes.Count(t.memory[half:], []byte{value})
		fill(t.memory[half:], reused)
		return binary.BigEndian.AppendUint32(nil, uint32(n)), nil
	}
	return nil, fmt.Errorf("unknown RDMA check request %d", request)
}

func (t *target) revoke() error {
	if t.region == nil {
		return nil
	}
	return t.region.Revoke()
}

func fill(b []byte, value byte) {
	b[0] = value
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}
