//go:build !guest

package endpoint

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"railyard/rail"
	"railyard/rail/shm"
	"railyard/rma"
)

// The tests of the guarantees also run over shared memory. Its faults are injected at the reader, so held bytes wait in the real ring.
func init() {
	streamKinds = append(streamKinds, shm.Name)
	grounds[shm.Name] = func(_ testing.TB, g *ground, rails int) {
		kind, bed := &faultyShm{Kind: shm.New(), cables: map[string]*shmCable{}}, rand.Text()
		g.kinds[shm.Name] = kind
		for i := range rails {
			near := rail.Binding{Kind: shm.Name, Address: fmt.Sprintf("shm:%s-a%d", bed, i), Plane: fmt.Sprint(i)}
			far := rail.Binding{Kind: shm.Name, Address: fmt.Sprintf("shm:%s-b%d", bed, i), Plane: near.Plane}
			c := &shmCable{conns: map[*shmEnd]struct{}{}}
			g.near, g.far, g.cables = append(g.near, near), append(g.far, far), append(g.cables, c)
			kind.cables[near.Address], kind.cables[far.Address] = c, c
		}
	}
}

// faultyShm puts each connection on the cable of its listener's address.
type faultyShm struct {
	rail.Kind
	cables map[string]*shmCable
}

func (k *faultyShm) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	conn, err := k.Kind.Dial(ctx, local, remote)
	if err != nil {
		return nil, err
	}
	end := k.cables[remote].attach(conn, back)
	if end.isKilled() {
		end.Close()
		return nil, syscall.ECONNREFUSED
	}
	return end, nil
}

func (k *faultyShm) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	l, err := k.Kind.Listen(ctx, b)
	return faultyShmListener{l, k.cables[b.Address]}, err
}

type faultyShmListener struct {
	rail.Listener
	cable *shmCable
}

func (l faultyShmListener) Accept() (rail.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.cable.attach(conn, forth), nil
}

type shmCable struct {
	mu    sync.Mutex
	conns map[*shmEnd]struct{}
	holes map[way]bool
	rate  int
	cut   bool
	held  uint64
	// unread is the bytes from a to b in the ring of the latest connection.
	unread int
}

func (c *shmCable) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *shmCable) attach(conn rail.Conn, reads way) *shmEnd {
	end, cut := &shmEnd{Conn: conn, cable: c, reads: reads, killed: make(chan struct{})}, false
	c.locked(func() { c.conns[end], c.unread, cut = struct{}{}, 0, c.cut })
	if cut {
		end.Kill()
	}
	return end
}

func (c *shmCable) Reset() {
	var ends []*shmEnd
	c.locked(func() {
		for end := range c.conns {
			ends = append(ends, end)
		}
	})
	for _, end := range ends {
		end.reset()
	}
}

func (c *shmCable) BlackHole(d way) {
	c.locked(func() {
		if d != back && !c.holes[forth] && c.rate > 0 { // the ring is held too, except for a read that has begun
			c.held += uint64(max(c.unread-slowRead, 0))
		}
		c.holes = map[way]bool{forth: c.holes[forth] || d != back, back: c.holes[back] || d != forth}
	})
}

func (c *shmCable) Slow(_ way, bytesPerSecond int) { c.locked(func() { c.rate = bytesPerSecond }) }

func (c *shmCable) Cut() {
	c.locked(func() { c.cut = true })
	c.Reset()
}

func (c *shmCable) Heal() { c.locked(func() { c.holes, c.rate, c.cut = nil, 0, false }) }

func (c *shmCable) Held() (n uint64) {
	c.locked(func() { n = c.held })
	return n
}

// shmEnd is one end of a connection on a cable.
type shmEnd struct {
	rail.Conn
	cable    *shmCable
	reads    way
	killed   chan struct{}
	killOnce sync.Once
	lost     func(error) // Owner: cable.mu
}

func (e *shmEnd) isKilled() bool {
	select {
	case <-e.killed:
		return true
	default:
		return false
	}
}

// pass waits while the end's direction is a black hole, and returns the rate limit.
func (e *shmEnd) pass() (rate int, err error) {
	for hole := true; !e.isKilled(); time.Sleep(time.Millisecond) {
		if e.cable.locked(func() { hole, rate = e.cable.holes[e.reads], e.cable.rate }); !hole {
			return rate, nil
		}
	}
	return 0, net.ErrClosed
}

func (e *shmEnd) Read(p []byte) (int, error) {
	n, err := e.Conn.Read(p)
	if _, closed := e.pass(); closed != nil {
		return 0, closed
	}
	return n, err
}

func (e *shmEnd) Run(link rail.Link, lost func(error)) {
	var once sync.Once
	report := func(err error) { once.Do(func() { lost(err) }) }
	e.cable.locked(func() { e.lost = report })
	if e.isKilled() {
		go report(syscall.ECONNRESET)
	}
	e.Conn.Run(&shmLink{Link: link, end: e}, func(err error) {
		if _, closed := e.pass(); closed == nil {
			report(err)
		}
	})
}

func (e *shmEnd) reset() {
	var lost func(error)
	e.Kill()
	if e.cable.locked(func() { lost = e.lost }); lost != nil {
		lost(syscall.ECONNRESET)
	}
}

func (e *shmEnd) Kill() {
	e.killOnce.Do(func() { close(e.killed) })
	e.cable.locked(func() { delete(e.cable.conns, e) })
	e.Conn.Kill()
}

func (e *shmEnd) Close() {
	e.Kill()
	e.Conn.Close()
}

// slowRead is the most that one read takes from a slow cable.
const slowRead = 32 << 10

// shmLink delays reads before their Want, which is where a reader holds nothing.
type shmLink struct {
	rail.Link
	end  *shmEnd
	plan rma.Scatter // as the link made it
	last int         // bytes of the previous read
}

func (l *shmLink) Want(s *rma.Scatter) error {
	rate, err := l.end.pass()
	if err != nil {
		return err
	}
	if rate > 0 {
		time.Sleep(time.Duration(l.last) * time.Second / time.Duration(rate))
	}
	if err := l.Link.Want(s); err != nil {
		return err
	}
	if l.plan = *s; rate > 0 && len(s.First) > 0 {
		s.First, s.Parts, s.Then = s.First[:min(len(s.First), slowRead)], nil, nil
	} else if rate > 0 {
		s.Then = s.Then[:min(len(s.Then), slowRead)]
	}
	return nil
}

func (l *shmLink) Got(s *rma.Scatter, n int) error {
	if l.last = min(n, slowRead); len(s.First) != len(l.plan.First) || len(s.Then) != len(l.plan.Then) {
		s.First, s.Parts, s.Then = l.plan.First, l.plan.Parts, l.plan.Then
	}
	if c := l.end.cable; l.end.reads == forth {
		c.locked(func() { c.unread -= n })
	}
	return l.Link.Got(s, n)
}

func (l *shmLink) Wrote(g *rma.Gather, n int) error {
	c := l.end.cable
	c.locked(func() {
		if l.end.reads != back {
			return
		}
		if c.unread += n; c.holes[forth] {
			c.held += uint64(n)
		}
	})
	return l.Link.Wrote(g, n)
}
