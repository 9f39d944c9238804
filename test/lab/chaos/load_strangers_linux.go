package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"railyard/actors"
	"railyard/internal/support/certs"
	"railyard/internal/support/raced"
	"railyard/test/internal/nodeproc"
)

// strangersResult holds the figures of the strangers trial.
type strangersResult struct {
	calls, failed int
	// Message rates per second: undisturbed; while strangers connect to a dummy listener, which shows the CPU time that they take from
	// this machine; and while they connect to the node. loss compares the last two.
	alone, beside, called, loss float64
	each                        time.Duration // the node's CPU time per connection
	before, peak, down          uint64        // resident bytes of the receiving node
	settled                     time.Duration
}

const (
	// strangerEvery is the time between two connections.
	strangerEvery = 2 * time.Millisecond
	lossLimit     = 0.10
	downTime      = 30 * time.Second
	streamSize    = 1 << 10
	warm          = (256 << 20) / streamSize // messages
)

// downLimit is how far above its former size the memory may remain after downTime.
var downLimit = raced.Memory(32 << 20)

func (c *strangersResult) rows() []row {
	return []row{
		figure("connections of strangers, one every 2 ms", fmt.Sprintf("%d, %d of which failed", c.calls, c.failed)),
		figure("messages of 1 KiB a second: alone", fmt.Sprintf("%.0f", c.alone)),
		figure("messages of 1 KiB a second: strangers connect elsewhere", fmt.Sprintf("%.0f", c.beside)),
		figure("messages of 1 KiB a second: strangers connect to the node", fmt.Sprintf("%.0f", c.called)),
		figure("CPU time of the node per connection", brief(c.each)),
		below("loss of rate", c.loss, lossLimit, percent),
		figure("resident before, and peak", mib(c.before)+", "+mib(c.peak)),
		below(fmt.Sprintf("resident %s later", brief(c.settled)), c.down, c.before+downLimit, mib),
	}
}

// strangers streams messages between two children, and in every third interval opens unauthenticated connections to the receiver.
func strangers(ctx context.Context, c counts) (r *strangersResult, err error) {
	folder, err := os.MkdirTemp("", "chaos")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	if err := writeTLS(folder); err != nil {
		return nil, err
	}
	s, err := newCluster(2, folder)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	from, to := s.others[0], s.others[1]
	if _, err := streamCommand.Call(ctx, from.Process, traffic{Address: to.Address, Size: streamSize}); err != nil {
		return nil, err
	}
	m := &meter{to: to, span: time.Duration(c.calls) * strangerEvery}
	if err := m.warmUp(ctx); err != nil {
		return nil, err
	}
	bare, err := bareListener()
	if err != nil {
		return nil, err
	}
	defer func() { _ = bare.Close() }()
	in, err := newIntruders()
	if err != nil {
		return nil, err
	}
	r = &strangersResult{calls: c.rounds * c.calls}
	if r.before, _, err = nodeproc.Resident(to.PID()); err != nil {
		return nil, err
	}
	var alone, beside, called total
	for range c.rounds {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for _, part := range []struct {
			to *total
			do func()
		}{
			{&alone, func() { time.Sleep(m.span) }},
			{&beside, func() { in.call(bare.Addr().String(), c.calls) }},
			{&called, func() { in.call(to.Address, c.calls) }},
		} {
			if err := m.during(ctx, part.do, part.to); err != nil {
				return nil, err
			}
		}
	}
	in.wait()
	r.alone, r.beside, r.called, r.failed = alone.rate(), beside.rate(), called.rate(), int(in.failed.Load())
	r.loss = 1 - r.called/r.beside
	r.each = (called.cpu - time.Duration(called.messages*float64(beside.cpu)/beside.messages)) / time.Duration(r.calls)
	return r, r.awaitRelease(to.PID())
}

// bareListener accepts connections and closes them.
func bareListener() (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // closed
			}
			_ = conn.Close()
		}
	}()
	return l, nil
}

// awaitRelease waits until the process has shrunk to about its former size.
func (c *strangersResult) awaitRelease(pid int) (err error) {
	for since := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if c.down, c.peak, err = nodeproc.Resident(pid); err != nil {
			return err
		}
		c.settled = time.Since(since)
		if c.down < c.before+downLimit || c.settled > downTime {
			return nil
		}
	}
}

// writeTLS writes the certificate files that all nodes share.
func writeTLS(folder string) error {
	authority, err := certs.New("chaos")
	if err != nil {
		return err
	}
	leaf, err := authority.Issue(certs.Request{Names: []string{"127.0.0.1"}})
	if err != nil {
		return err
	}
	paths := pathsIn(folder)
	for name, text := range map[string][]byte{paths.Certificate: leaf.CertPEM, paths.Key: leaf.Key, paths.Authorities: authority.PEM()} {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func pathsIn(folder string) actors.TLSPaths {
	return actors.TLSPaths{Certificate: filepath.Join(folder, "node.pem"), Key: filepath.Join(folder, "node.key"),
		Authorities: filepath.Join(folder, "ca.pem")}
}

// meter reads how many messages a process has received.
type meter struct {
	to   *process
	span time.Duration
}

func (m *meter) received(ctx context.Context) (uint64, error) {
	return receivedCommand.Call(ctx, m.to.Process, nodeproc.None{})
}

// total sums the messages, wall time and CPU time of some measurements.
type total struct {
	messages  float64
	took, cpu time.Duration
}

func (s total) rate() float64 { return s.messages / s.took.Seconds() }

// during measures while f runs, and adds the result to a total.
func (m *meter) during(ctx context.Context, f func(), to *total) error {
	before, err := m.received(ctx)
	if err != nil {
		return err
	}
	cpu, err := nodeproc.CPUTime(m.to.PID())
	if err != nil {
		return err
	}
	since := time.Now()
	f()
	took := time.Since(since)
	after, err := m.received(ctx)
	if err != nil {
		return err
	}
	cpuAfter, err := nodeproc.CPUTime(m.to.PID())
	to.messages += float64(after - before)
	to.took += took
	to.cpu += cpuAfter - cpu
	return err
}

// warmUp waits until the receiver's heap has reached the size that the stream alone gives it. That takes minutes under the race detector
// on a busy machine, so only a stream that has stopped is an error.
func (m *meter) warmUp(ctx context.Context) error {
	got := uint64(0)
	for since := time.Now(); time.Since(since) < patience; time.Sleep(m.span) {
		latest, err := m.received(ctx)
		if err != nil {
			return err
		}
		if latest >= warm {
			return nil
		}
		if latest > got {
			got, since = latest, time.Now()
		}
	}
	return fmt.Errorf("no message has come to %s for %v, after %d of %d", m.to.Address, patience, got, warm)
}
