//go:build guest

package verbs

import (
	"context"
	"crypto/rand"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

// placer is a link that posts one place, and is told of its fate; or so many bytes, each a send of its own.
type placer struct {
	mu    sync.Mutex
	plan  *rma.Gather // nil: there is none
	bytes int         // still to be sent
	fate  chan error  // of the place; nil: complete

	wrote   atomic.Int64
	reading sync.Mutex // held by a test: this end reads nothing
	kept    []byte     // what was read; got tells how much of it is there
	got     atomic.Int64
}

func (p *placer) Fill(g *rma.Gather) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.plan != nil:
		*g, p.plan = *p.plan, nil
	case p.bytes > 0:
		g.Add([]byte{1})
	default:
		return false
	}
	return true
}

func (p *placer) Wrote(_ *rma.Gather, n int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes = max(0, p.bytes-n)
	p.wrote.Add(int64(n))
	return nil
}

func (p *placer) Want(s *rma.Scatter) error {
	p.reading.Lock()
	defer p.reading.Unlock()
	s.First = make([]byte, 4096)
	return nil
}

func (p *placer) Got(s *rma.Scatter, n int) error {
	p.kept = append(p.kept, s.First[:n]...)
	p.got.Add(int64(n))
	return nil
}

func (p *placer) Placed(int) error {
	p.fate <- nil
	return nil
}

func (p *placer) PlaceFailed(_ int, err error) error {
	p.fate <- err
	return nil
}

// carried is one end of a connection in its running life.
type carried struct {
	rail.OneSided
	link *placer
	lost chan error
}

// pairOn connects the two ends of a rail of the guest and runs them.
func pairOn(t *testing.T, near, far string) (a, b *carried) {
	t.Helper()
	return pairOf(t, New(Config{}), near, far)
}

func pairOf(t *testing.T, k *Kind, near, far string) (a, b *carried) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	l, err := k.Listen(ctx, rail.Binding{Kind: rail.KindVerbs, Address: far + ":0"})
	require.NoError(t, err)
	defer l.Close()
	one, err := k.Dial(ctx, near, l.Addr())
	require.NoError(t, err)
	t.Cleanup(one.Close)
	other, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(other.Close)
	run := func(c rail.Conn) *carried {
		r := &carried{c.(rail.OneSided), &placer{fate: make(chan error, 1)}, make(chan error, 1)}
		c.Run(r.link, func(err error) { r.lost <- err })
		return r
	}
	a, b = run(one), run(other)
	for _, r := range []*carried{a, b} {
		require.Eventually(t, r.OneSided.(*Conn).peerReads.Load, patience, 10*time.Millisecond)
	}
	return a, b
}

// put posts a place with one byte of a frame behind it.
func (r *carried) put(to rail.Exposed, source []byte) {
	var g rma.Gather
	g.Add([]byte{1})
	g.AddPlace(rma.Place{Source: source, Address: to.Address, Key: to.Key})
	r.link.mu.Lock()
	r.link.plan = &g
	r.link.mu.Unlock()
	r.Kick()
}

// send sends so many bytes, each by itself.
func (r *carried) send(n int) {
	r.link.mu.Lock()
	r.link.bytes += n
	r.link.mu.Unlock()
	r.Kick()
}

// waits tells whether the writer waits for room: here, for the peer's receives.
func (o *outbound) waits() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.need > 0
}

// ended waits for the error by which a connection ends.
func ended(t *testing.T, lost <-chan error, who string) error {
	t.Helper()
	select {
	case err := <-lost:
		require.Error(t, err)
		t.Logf("%s: %v", who, err)
		return err
	case <-time.After(patience):
		require.FailNow(t, "the connection did not end", who)
		return nil
	}
}

func target(t *testing.T) *rma.Region { return regionOf(t, make([]byte, 8192)) }

func regionOf(t *testing.T, memory []byte) *rma.Region {
	t.Helper()
	region, err := rma.NewTable(rand.Reader, 1).Register(memory, rma.RemoteWrite)
	require.NoError(t, err)
	t.Cleanup(func() { _ = region.Revoke() }) // nothing else takes its registrations back; some tests have revoked it
	return region
}

func TestGuestAPlaceLandsAndARevokedOneIsRefused(t *testing.T) {
	a, b := pairOn(t, "10.77.0.1", "10.77.0.2")
	region := target(t)
	to := b.mustExpose(t, region)
	a.put(to, []byte("in place"))
	require.NoError(t, <-a.link.fate)
	assert.Equal(t, "in place", string(region.Bytes()[:8]))

	require.NoError(t, region.Revoke())
	a.put(to, []byte("too late"))
	require.ErrorIs(t, <-a.link.fate, rma.ErrAccess)
	assert.Equal(t, "in place", string(region.Bytes()[:8]))
	_ = ended(t, a.lost, "whose place was refused")
	_ = ended(t, b.lost, "whose region was revoked")
	_, err := b.Expose(target(t))
	require.ErrorIs(t, err, ErrClosed)
}

func TestGuestAWrongKeyIsRefused(t *testing.T) {
	a, b := pairOn(t, "10.77.0.1", "10.77.0.2")
	region := target(t)
	to := b.mustExpose(t, region)
	to.Key ^= 0x5500
	a.put(to, []byte("foreign"))
	require.ErrorIs(t, <-a.link.fate, rma.ErrAccess)
	assert.Equal(t, make([]byte, 8192), region.Bytes())
	_ = ended(t, a.lost, "with the wrong key")
	_ = ended(t, b.lost, "whose key it was not")
}

func TestGuestADeadPeerIsSilence(t *testing.T) {
	a, b := pairOn(t, "10.77.0.1", "10.77.0.2")
	region := target(t)
	to := b.mustExpose(t, region)
	rails(t, "drop", "0")
	a.put(to, []byte("nobody there"))
	var failed *StatusError
	require.ErrorAs(t, <-a.link.fate, &failed)
	assert.Equal(t, RetriesOver, failed.Status)
	require.ErrorIs(t, ended(t, a.lost, "that hears nothing"), syscall.ETIMEDOUT)
	_ = ended(t, b.lost, "that is told by TCP")
	rails(t, "heal", "0")
}

// A peer that reads nothing posts no receive again: then its sender waits, and no request fails. One that sends all the same is told.
func TestGuestCreditsAreUsedUp(t *testing.T) {
	a, b := pairOn(t, "10.77.0.1", "10.77.0.2")
	out := &a.OneSided.(*Conn).out
	const more = 3 * receives
	b.link.reading.Lock()
	a.send(more)
	require.Eventually(t, out.waits, patience, 10*time.Millisecond)
	b.link.reading.Unlock()
	require.Eventually(t, func() bool { return b.link.got.Load() == more }, patience, 10*time.Millisecond)
	require.Empty(t, a.lost)
	require.Empty(t, b.lost)

	b.link.reading.Lock()
	a.send(more)
	require.Eventually(t, out.waits, patience, 10*time.Millisecond)
	out.mu.Lock()
	out.granted += receives // which the peer has not
	out.mu.Unlock()
	a.Kick()
	err := ended(t, a.lost, "that sent without credit")
	b.link.reading.Unlock()
	var failed *StatusError
	require.ErrorAs(t, err, &failed)
	assert.Equal(t, NotReadyOver, failed.Status)
	_ = ended(t, b.lost, "that had no receive")
}

func TestGuestAPortsEndIsSeenAtOnce(t *testing.T) {
	a, _ := pairOn(t, "10.77.1.1", "10.77.1.2")
	rails(t, "cut", "1")
	err := ended(t, a.lost, "whose port is down")
	var said *EventError
	require.ErrorAs(t, err, &said)
	require.ErrorIs(t, err, syscall.ENETDOWN)
	rails(t, "heal", "1")
}

// The network card is taken away with everything that stands on it: that waits for those who use it, and they let it go.
func TestGuestADeviceThatGoesIsSeen(t *testing.T) {
	a, b := pairOn(t, "10.77.3.1", "10.77.3.2")
	taken := exec.CommandContext(t.Context(), "ip", "link", "del", "rail3a")
	require.NoError(t, taken.Start())
	_ = ended(t, a.lost, "whose card is gone")
	_ = ended(t, b.lost, "whose card is gone too")
	a.Close()
	b.Close()
	require.NoError(t, taken.Wait())
	require.Eventually(t, func() bool {
		_, err := Find("rxe3", 1)
		return err != nil
	}, patience, 10*time.Millisecond)
	_, err := Find("rxe3", 1)
	require.ErrorIs(t, err, ErrNoDevice)
}

func TestGuestAFullCompletionQueueIsSeen(t *testing.T) {
	a, b := openEnd(t, "rxe0"), openEnd(t, "rxe0b")
	require.NoError(t, a.queue.Destroy())
	a.queue = &Queue{card: a.card, path: path{port: a.card.port}, depth: 64}
	require.NoError(t, a.queue.build(1))
	join(t, a, b)
	told, err := a.card.events()
	require.NoError(t, err)
	defer told.close()
	said := make(chan error, 1)
	go func() { said <- told.wait() }()
	for range 64 { // and nobody polls
		require.NoError(t, a.queue.Write(a.to(b, 1, 8)))
	}
	var full *EventError
	require.ErrorAs(t, ended(t, said, "whose completions have no room"), &full)
	assert.Equal(t, uint32(eventQueueFull), full.Event)
}
