package rdmacheck

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"time"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
)

const (
	window = 4 // operations in flight while bandwidth is measured
	// settle is how long a late write is given to show.
	settle = 2 * time.Millisecond
)

type checker struct {
	Options
	node         *actors.Node
	peer         *endpoint.Endpoint
	control      net.Conn
	key          rma.Key
	source, sink []byte
	// pooledFallback is what the checks of pools have added to the node's FallbackBytes, as they do on a device without windows.
	pooledFallback uint64
}

// exchange sends a request with an optional argument, and decodes the reply. Both have a fixed size.
func (c *checker) exchange(request byte, argument, reply any) (err error) {
	message, encoded := []byte{request, 0}, make([]byte, binary.Size(reply))
	if argument != nil {
		message, err = binary.Append(message, binary.BigEndian, argument)
	}
	if err == nil {
		err = c.ask(message, encoded)
	}
	if err == nil {
		_, err = binary.Decode(encoded, binary.BigEndian, reply)
	}
	return err
}

func (c *checker) ask(request, reply []byte) error {
	err := c.control.SetDeadline(time.Now().Add(roundWait))
	if err == nil {
		_, err = c.control.Write(request)
	}
	if err == nil {
		_, err = io.ReadFull(c.control, reply)
	}
	if err != nil {
		return fmt.Errorf("request to the target: %w", err)
	}
	return nil
}

func (c *checker) renew() error {
	var reply [rma.KeySize]byte
	if err := c.ask([]byte{requestRenew, 0}, reply[:]); err != nil {
		return err
	}
	return c.key.UnmarshalBinary(reply[:])
}

// reuse has the target overwrite the upper half of its region, and returns how many bytes there had the value.
func (c *checker) reuse(value byte) (int, error) {
	var reply [4]byte
	err := c.ask([]byte{requestReuse, value}, reply[:])
	return int(binary.BigEndian.Uint32(reply[:])), err
}

// untouched fails if anything has landed in the upper half since the target overwrote it.
func (c *checker) untouched() error {
	time.Sleep(settle)
	n, err := c.reuse(reused)
	if err == nil && n != half {
		err = fmt.Errorf("%d late bytes landed in reused memory", half-n)
	}
	return err
}

func (c *checker) rails(ctx context.Context) (string, error) {
	for start := time.Now(); ; time.Sleep(settle) {
		up := 0
		for _, r := range c.peer.Rails() {
			if r.Kind != rail.KindVerbs {
				return "", fmt.Errorf("the rail from %s is not an RDMA rail", r.Local)
			}
			if r.State == rail.Up || r.State == rail.Probation {
				up++
			}
		}
		if up >= len(c.Rails) {
			return fmt.Sprintf("%d up", up), nil
		}
		if time.Since(start) > connectWait || ctx.Err() != nil {
			return "", fmt.Errorf("only %d of %d RDMA rails came up", up, len(c.Rails))
		}
	}
}

// data moves random bytes there and back, once with a vectored put and once with a vectored get.
func (c *checker) data(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, roundWait)
	defer cancel()
	pieces := func(b []byte) (list []rma.Piece) {
		const size = 32 << 10
		for at := 0; at < half; at += size {
			list = append(list, rma.Piece{Offset: uint64(at), Data: b[at : at+size]})
		}
		return list
	}
	for _, roundTrip := range []func() error{
		func() error {
			return errors.Join(c.peer.PutV(ctx, c.key, pieces(c.source)), c.peer.Get(ctx, c.key, 0, c.sink[:half]))
		},
		func() error {
			return errors.Join(c.peer.Put(ctx, c.key, 0, c.source), c.peer.GetV(ctx, c.key, pieces(c.sink)))
		},
	} {
		_, _ = crand.Read(c.source) // it does not fail
		if err := roundTrip(); err != nil {
			return "", err
		}
		if !bytes.Equal(c.source, c.sink[:half]) {
			return "", errors.New("a get returned other bytes than were put")
		}
	}
	return "plain and vectored puts and gets match", nil
}

func (c *checker) bandwidth(ctx context.Context, start func(rma.Key, uint64, []byte, ...rma.Option) *rma.Op) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Time+roundWait)
	defer cancel()
	copied, began, started := c.node.Snapshot().RDMA.CopiedBytes, time.Now(), 0
	var open []*rma.Op
	for {
		for ; len(open) < window && (started == 0 || time.Since(began) < c.Time); started++ {
			open = append(open, start(c.key, 0, c.sink[started%window*half:][:half]))
		}
		if len(open) == 0 {
			return fmt.Sprintf("%.2f Gbit/s in operations of 1 MiB, %d bytes copied here",
				float64(started)*half*8/1e9/time.Since(began).Seconds(), c.node.Snapshot().RDMA.CopiedBytes-copied), nil
		}
		if err := open[0].Wait(ctx); err != nil {
			return "", err
		}
		open = open[1:]
	}
}

// repeat runs rounds, each of which reports whether it stopped an operation in flight.
func (c *checker) repeat(ctx context.Context, round func(context.Context) (bool, error)) (string, error) {
	stopped := 0
	for i := 0; i < c.Rounds && ctx.Err() == nil; i++ {
		ctx, cancel := context.WithTimeout(ctx, roundWait)
		inFlight, err := round(ctx)
		cancel()
		if err != nil {
			return "", fmt.Errorf("round %d failed: %w", i+1, err)
		}
		if inFlight {
			stopped++
		}
	}
	return fmt.Sprintf("0 late bytes in %d rounds, %d of which stopped a put in flight", c.Rounds, stopped), nil
}

// pause spins for a random time up to limit. A sleep would outlast a put on a fast link.
func pause(limit time.Duration) {
	for end := time.Now().Add(rand.N(limit + 1)); time.Now().Before(end); {
		runtime.Gosched()
	}
}

// cancel cancels a put at a random point, and has both ends reuse their memory at once.
func (c *checker) cancel(ctx context.Context) (bool, error) {
	fill(c.source, payload)
	began := time.Now()
	if err := c.peer.Put(ctx, c.key, 0, c.source); err != nil {
		return false, err
	}
	took := time.Since(began)
	op := c.peer.StartPut(c.key, half, c.source)
	pause(took)
	if err := op.Cancel(ctx); err != nil {
		return false, err
	}
	fill(c.source, poison)
	n, err := c.reuse(poison)
	if n > 0 {
		err = fmt.Errorf("%d bytes were read from the source after Cancel returned", n)
	}
	return errors.Is(op.Err(), rma.ErrCanceled), errors.Join(err, c.untouched())
}

// revoke has the target end its region or buffer and expose the memory again, which makes the driver recycle keys. In half of the rounds a
// put and a get are in flight. In the others the rails keep the old remote key, and use it once the new registration exists.
func (c *checker) revoke(ctx context.Context) (stopped bool, err error) {
	old := c.key
	fill(c.source, payload)
	clear(c.sink[:half])
	if err := c.peer.Put(ctx, old, 0, c.source); err != nil {
		return false, err
	}
	var inFlight []*rma.Op
	if rand.IntN(2) == 0 {
		inFlight = append(inFlight, c.peer.StartGet(old, 0, c.sink[:half]), c.peer.StartPut(old, half, c.source))
	}
	if err := c.renew(); err != nil {
		return false, err
	}
	for _, op := range inFlight {
		err := op.Wait(ctx)
		if stopped = errors.Is(err, rma.ErrRevoked); err != nil && !stopped {
			return false, err
		}
	}
	if n := bytes.Count(c.sink[:half], []byte{reused}); n > 0 {
		return false, fmt.Errorf("a get read %d bytes that were written after Revoke returned", n)
	}
	if err := c.peer.Put(ctx, c.key, 0, c.source); err != nil {
		return false, err
	}
	if err := c.peer.Put(ctx, old, half, c.source); !errors.Is(err, rma.ErrRevoked) {
		return false, errors.Join(errors.New("a put with a revoked key did not report that"), err)
	}
	return stopped, c.untouched()
}

// oneSided fails if the other checks did not exercise the HCAs' access to application memory.
func (c *checker) oneSided(context.Context) (string, error) {
	s := c.node.Snapshot().RDMA
	s.FallbackBytes -= c.pooledFallback
	text := fmt.Sprintf("%d bytes without a copy, %d through the stream for want of a registration, %d failed registrations here",
		s.ZeroCopyBytes, s.FallbackBytes, s.RegistrationFailures)
	if s.ZeroCopyBytes == 0 || s.FallbackBytes > 0 || s.RegistrationFailures > 0 {
		return "", fmt.Errorf("%s; check ulimit -l on both hosts", text)
	}
	return text, nil
}
