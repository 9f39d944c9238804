package endpoint

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/rail/railtest"
	"railyard/rma"
)

// way is a direction of a cable.
type way = railtest.Direction

// The directions. forth is from a, which dials, to b.
const (
	bothWays = railtest.Both
	forth    = railtest.Forth
	back     = railtest.Back
)

// cable is the network path of one rail. Its faults last until Heal.
type cable interface {
	// Reset resets both ends of the existing connections. Data in flight is lost.
	Reset()
	// BlackHole holds back all bytes and resets until Heal, and then delivers them.
	BlackHole(d way)
	// Slow limits the rate.
	Slow(d way, bytesPerSecond int)
	// Cut is like Reset, and also makes dials fail.
	Cut()
	Heal()
	// Held returns how many bytes from a to b black holes have held back so far, after the sender had written them.
	Held() uint64
}

// pipeWire is an in-memory cable. Its faults also affect others, the wires from a's other NICs to the same NIC of b, as those of a TCP
// forwarder in front of that NIC would.
type pipeWire struct {
	railtest.Wire
	others []railtest.Wire
	tap    *tap
	from   string
}

// Cut implements cable.
func (w *pipeWire) Cut() {
	for _, o := range append(w.others, w.Wire) {
		o.Cut()
	}
}

// BlackHole also delivers the bytes of a sender that has closed since, like a kernel that keeps retransmitting.
func (w *pipeWire) BlackHole(d way) {
	for _, o := range append(w.others, w.Wire) {
		o.Zombie(true)
		o.BlackHole(d)
	}
}

func (w *pipeWire) Heal() {
	for _, o := range append(w.others, w.Wire) {
		o.Heal()
		o.Zombie(false)
	}
}

func (w *pipeWire) Held() uint64 { return w.tap.held(w.from) }

// tap is a transport that records how many bytes a connection had in flight when its dialer killed it.
type tap struct {
	rail.Kind
	mu sync.Mutex
	in map[string]uint64
}

func (k *tap) held(local string) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.in[local]
}

func (k *tap) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	c, err := k.Kind.Dial(ctx, local, remote)
	if err != nil {
		return nil, err
	}
	t := &tapped{Conn: c, tap: k, local: local}
	if card, ok := c.(rail.OneSided); ok {
		return &tappedHCA{tapped: t, card: card}, nil
	}
	return t, nil
}

// tappedHCA is tapped for a connection with an HCA.
type tappedHCA struct {
	*tapped
	card rail.OneSided
}

func (c *tappedHCA) Expose(r *rma.Region) (rail.Exposed, error) { return c.card.Expose(r) }

func (c *tappedHCA) Spend() error { return c.card.Spend() }

type tapped struct {
	rail.Conn
	tap   *tap
	local string
	once  sync.Once
}

func (c *tapped) Kill() {
	c.once.Do(func() {
		n, _ := c.Unacked()
		c.tap.mu.Lock()
		defer c.tap.mu.Unlock()
		if c.tap.in == nil {
			c.tap.in = make(map[string]uint64)
		}
		c.tap.in[c.local] += uint64(n)
	})
	c.Conn.Kill()
}

func (c *tapped) Close() {
	c.Kill()
	c.Conn.Close()
}

// forwarder adapts a fault proxy to cable.
type forwarder struct {
	proxy *faultproxy.Proxy

	mu       sync.Mutex
	holding  bool   // the direction from a to b is a black hole
	released uint64 // bytes that earlier black holes held
	seen     []byte
}

func newForwarder(t testing.TB) *forwarder {
	t.Helper()
	f := new(forwarder)
	var err error
	f.proxy, err = faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Edit: func() faultproxy.Editor { return f }})
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.proxy.Close() })
	return f
}

func (f *forwarder) address() string    { return f.proxy.Addr() }
func (f *forwarder) lead(target string) { f.proxy.SetTarget(target) }
func (f *forwarder) Reset()             { f.proxy.Disconnect() }
func (f *forwarder) Cut()               { f.proxy.Cut(faultproxy.Reset) }

// Slow limits both directions.
func (f *forwarder) Slow(_ way, bytesPerSecond int) { f.proxy.Slow(float64(bytesPerSecond)) }

func (f *forwarder) BlackHole(d way) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.holding = f.holding || d != back
	f.proxy.Cut(map[way]faultproxy.Fault{bothWays: faultproxy.BlackHole, forth: faultproxy.OneWayToTarget, back: faultproxy.OneWayToSource}[d])
}

func (f *forwarder) Held() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.holding {
		return f.released + f.proxy.InFlight()
	}
	return f.released
}

func (f *forwarder) Heal() {
	held := f.Held()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.holding, f.released = false, held
	f.proxy.Heal()
}

// Edit records the start of the traffic from a to b.
func (f *forwarder) Edit(dst, src []byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.seen) < 1<<17 {
		f.seen = append(f.seen, src...)
	}
	return append(dst, src...)
}

func (f *forwarder) saw(b []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bytes.Contains(f.seen, b)
}
