package rdmacheck

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// The target's memory is a region on the first service, and a buffer from a pool on the second. The third adds the timing of
// requestStopQueue, and requestOpenElsewhere. The fourth only describes the target's library.
const (
	service        = "rdma-check"
	pooledService  = "rdma-check-pool"
	silenceService = "rdma-check-silence"
	libraryService = "rdma-check-library"
)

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
	requestRenew  = iota // revoke, overwrite, register the same memory again, and return the key
	requestReuse         // count the argument in the upper half, and overwrite that
	requestCopies        // return why the target has copied payload

	// These concern a bare queue pair, and return a queueReply. An openRequest follows the first and the last.
	requestOpenQueue
	requestStopQueue
	requestCloseQueue
	requestOpenElsewhere // in a process that is then stopped
)

// idleLimit is how long the target waits for a request. It exceeds the two bandwidth measurements.
const idleLimit = 3 * MaxTime

// Serve answers checks, one at a time, until stop is called. rails are the node's bindings.
func Serve(node *actors.Node, rails []rail.Binding) (stop func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	stop = func() {
		cancel()
		serving.Wait()
	}
	for _, name := range []string{service, pooledService, silenceService, libraryService} {
		l, err := node.Listen(name)
		if err != nil {
			stop()
			return nil, fmt.Errorf("listen for RDMA checks: %w", err)
		}
		context.AfterFunc(ctx, func() { _ = l.Close() })
		serving.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				release := context.AfterFunc(ctx, func() { _ = conn.Close() })
				t := target{node: node, rails: rails}
				_ = t.serve(name, conn) // the initiator reports the closed stream
				release()
				_ = conn.Close()
			}
		})
	}
	return stop, nil
}

type target struct {
	node   *actors.Node
	rails  []rail.Binding
	pool   *actors.Pool // nil: the memory is registered as a region
	memory []byte
	revoke func() error // ends the current key
	queue  *bareQueue
	owner  queueOwner
}

func (t *target) serve(service string, conn net.Conn) error {
	if service == libraryService {
		_, err := io.WriteString(conn, describeLibrary(t.rails))
		return err
	}
	return t.answer(conn, service == pooledService)
}

func (t *target) answer(conn net.Conn, pooled bool) (err error) {
	if pooled { // the pool has room for one buffer, so each gets the memory of the last
		if t.pool, err = t.node.NewPool(actors.PoolConfig{Limit: 2 * half, NoClear: true}); err != nil {
			return err
		}
		defer t.pool.Close()
	}
	t.memory, t.revoke = make([]byte, 2*half), func() error { return nil }
	defer func() { err = errors.Join(err, t.revoke(), t.closeQueue()) }()
	for {
		var request [2]byte
		if err := conn.SetDeadline(time.Now().Add(idleLimit)); err != nil {
			return err
		}
		if _, err := io.ReadFull(conn, request[:]); err != nil {
			return err
		}
		reply, err := t.handle(request[0], request[1], conn)
		if err != nil {
			return err
		}
		if _, err := conn.Write(reply); err != nil {
			return err
		}
	}
}

func (t *target) handle(request, value byte, rest io.Reader) (reply []byte, err error) {
	var open openRequest
	switch request {
	case requestRenew:
		key, err := t.renew()
		if err != nil {
			return nil, err
		}
		return key.MarshalBinary()
	case requestReuse:
		n := bytes.Count(t.memory[half:], []byte{value})
		fill(t.memory[half:], reused)
		return binary.BigEndian.AppendUint32(nil, uint32(n)), nil
	case requestCopies:
		return binary.Append(nil, binary.BigEndian, t.node.Snapshot().RDMA.Copied)
	case requestOpenQueue, requestOpenElsewhere:
		if err := binary.Read(rest, binary.BigEndian, &open); err != nil {
			return nil, err
		}
		fallthrough
	case requestStopQueue, requestCloseQueue:
		return binary.Append(nil, binary.BigEndian, t.handleQueue(request, open))
	}
	return nil, fmt.Errorf("unknown RDMA check request %d", request)
}

// renew ends the current key, overwrites the memory, and returns a new key for it.
func (t *target) renew() (rma.Key, error) {
	const rights = rma.RemoteRead | rma.RemoteWrite
	if err := t.revoke(); err != nil {
		return rma.Key{}, err
	}
	if t.pool == nil {
		fill(t.memory, reused)
		region, err := t.node.Register(t.memory, rights)
		if err != nil {
			return rma.Key{}, err
		}
		t.revoke = region.Revoke
		return region.Key(), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), roundWait)
	defer cancel()
	buf, err := t.pool.Lease(ctx, 2*half, rights)
	if err != nil {
		return rma.Key{}, err
	}
	t.memory, t.revoke = buf.Bytes(), buf.Release
	fill(t.memory, reused)
	fields, err := buf.Ref().Fields()
	return fields.Key, err
}

func fill(b []byte, value byte) {
	b[0] = value
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}
