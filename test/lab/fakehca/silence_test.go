//go:build fakehca

package fakehca

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
)

// earlyFences counts the connections that the hosts fence because neither HCA gets a response.
func earlyFences(t *testing.T, hosts ...*host) *atomic.Int64 {
	n := new(atomic.Int64)
	for _, h := range hosts {
		events := h.Events().Subscribe(t.Context())
		go func() {
			for e := range events {
				if e.Kind == rail.RailDown && strings.Contains(fmt.Sprint(e.Cause), "neither RDMA device") && e.Class == supervision.Path {
					n.Add(1)
				}
			}
		}()
	}
	return n
}

// flood has callers repeat a transfer, each with a pause between its calls. stop returns the longest call.
func flood(tb testing.TB, callers int, pause time.Duration, transfer func() error) (stop func() time.Duration) {
	var running sync.WaitGroup
	var over atomic.Bool
	longest := make([]time.Duration, callers)
	for i := range callers {
		running.Go(func() {
			for ; !over.Load(); time.Sleep(pause) {
				begin := time.Now()
				if !assert.NoError(tb, transfer()) {
					return
				}
				longest[i] = max(longest[i], time.Since(begin))
			}
		})
	}
	stop = func() (most time.Duration) {
		over.Store(true)
		running.Wait()
		for _, d := range longest {
			most = max(most, d)
		}
		return most
	}
	tb.Cleanup(func() { stop() })
	return stop
}

// transfers returns a put and a get between registered memory of two hosts.
func transfers(t *testing.T, from, to *host, e *endpoint.Endpoint, size int) (put, get func() error) {
	key, local := to.register(t, make([]byte, size), readWrite).Key(), from.register(t, make([]byte, size), rma.RemoteRead).Bytes()
	bounded := func(op func(context.Context, rma.Key, uint64, []byte, ...rma.Option) error) func() error {
		return func() error {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			return op(ctx, key, 0, local)
		}
	}
	return bounded(e.Put), bounded(e.Get)
}

// back returns b's end of the session.
func (p *pair) back() *endpoint.Endpoint {
	e, err := p.b.Connect(deadline(p.t), p.a.Address())
	require.NoError(p.t, err)
	return e
}

// busiest repeats a transfer, and returns b's device of the rail that has carried most of it.
func (p *pair) busiest(transfer func() error) (d device) {
	before, most := p.Rails(), uint64(0)
	for range 10 {
		require.NoError(p.t, transfer())
	}
	for i, r := range p.Rails() {
		if n := r.BytesIn + r.BytesOut - before[i].BytesIn - before[i].BytesOut; n > most {
			most, d = n, device(r.Local[len("127.77.")]-'0')+1
		}
	}
	return d
}

// inSomeSession runs try in new sessions until it succeeds. On a busy machine a load may leave a rail before that fails, and a queue
// pair's own retries may run out first.
func inSomeSession(t *testing.T, try func(t *testing.T) bool) {
	done := false
	for i := 0; i < 20 && !done && !t.Failed(); i++ {
		t.Run("session", func(t *testing.T) { done = try(t) })
	}
	require.True(t, done, "it happened in no session")
}

func TestSilentRailIsFencedEarly(t *testing.T) {
	for name, load := range map[string]struct {
		callers       int
		get, bothWays bool
	}{
		"put": {callers: 1}, "get": {callers: 1, get: true}, "puts both ways": {callers: 2, bothWays: true},
	} {
		t.Run(name, func(t *testing.T) {
			inSomeSession(t, func(t *testing.T) bool {
				p := connect(t, steady, 2)
				fences := earlyFences(t, p.a, p.b)
				transfer, get := transfers(t, p.a, p.b, p.Endpoint, 64*kib)
				if load.get {
					transfer = get
				}
				d := p.busiest(transfer)
				stop := flood(t, load.callers, 0, transfer)
				if load.bothWays {
					put, _ := transfers(t, p.b, p.a, p.back(), 64*kib)
					defer flood(t, load.callers, 0, put)()
				}
				time.Sleep(20 * time.Millisecond)
				d.set(t, "unplugged", 1)
				time.Sleep(150 * time.Millisecond)
				stop()
				return fences.Load() > 0
			})
		})
	}
}

// The owner of the memory has used up its credit for offers, and all its sends have completed.
func TestSilenceIsFoundWithoutCredit(t *testing.T) {
	inSomeSession(t, func(t *testing.T) bool {
		p := connect(t, steady, 2)
		fences := earlyFences(t, p.a, p.b)
		_, get := transfers(t, p.a, p.b, p.Endpoint, 64*kib)
		d := p.busiest(get)
		stop := flood(t, 128, 0, get)
		device(0).set(t, "packet_us", 500)
		device(2).set(t, "packet_us", 500)
		time.Sleep(100 * time.Millisecond)
		d.set(t, "unplugged", 1)
		// A rail is not late while the other one would need longer for its bytes, which at this pace is about 200 ms.
		device(0).set(t, "packet_us", 0)
		device(2).set(t, "packet_us", 0)
		time.Sleep(150 * time.Millisecond)
		stop()
		return fences.Load() > 0
	})
}

func TestPutThatNeedsAKeyLeavesASilentRail(t *testing.T) {
	inSomeSession(t, func(t *testing.T) bool {
		p := connect(t, actors.Config{Health: steady.Health, DisableFeatures: []string{"early-fences"}}, 2)
		put, _ := transfers(t, p.a, p.b, p.Endpoint, 4*kib)
		p.busiest(put).set(t, "unplugged", 1)
		put, _ = transfers(t, p.a, p.b, p.Endpoint, 4*kib)
		begin := time.Now()
		require.NoError(t, put())
		return p.restarts() == 0 && time.Since(begin) > 5*time.Millisecond // otherwise it has taken the other rail at once
	})
}

// pauses interrupts each rail in turn under puts, and returns the number of early fences.
func pauses(t *testing.T, cfg actors.Config, n int, length time.Duration) int64 {
	p := connect(t, cfg, 2)
	fences := earlyFences(t, p.a, p.b)
	put, _ := transfers(t, p.a, p.b, p.Endpoint, mib)
	stop := flood(t, 2, time.Millisecond, put)
	for i := range n {
		time.Sleep(60 * time.Millisecond)
		before, begin := fences.Load(), time.Now()
		resume := device(1+i%2*2).set(t, "unplugged", 1)
		time.Sleep(length)
		resume()
		if lasted := time.Since(begin); length < 20*time.Millisecond && lasted > length+2*time.Millisecond {
			time.Sleep(30 * time.Millisecond)
			t.Logf("a pause of %v does not count, nor do its %d early fences", lasted, fences.Swap(before)-before)
		}
	}
	stop()
	return fences.Load()
}

func TestLongPausesCostEachRailOneReconnect(t *testing.T) {
	inSomeSession(t, func(t *testing.T) bool {
		fences := pauses(t, steady, 10, 60*time.Millisecond)
		require.LessOrEqual(t, fences, int64(4), "both ends may report the same connection")
		return fences > 0
	})
}

func TestEarlyFencesCanBeDisabled(t *testing.T) {
	require.Zero(t, pauses(t, actors.Config{Health: steady.Health, DisableFeatures: []string{"early-fences"}}, 4, 60*time.Millisecond))
}

// The stand-in's devices are one thread, which a busy machine can hold up like a pause of the fabric. So this needs a quiet one.
func TestNoEarlyFenceOnAWorkingRail(t *testing.T) {
	if !*long {
		t.Skip("it needs -long")
	}
	t.Run("pauses of 15 ms", func(t *testing.T) { require.Zero(t, pauses(t, steady, 30, 15*time.Millisecond)) })
	for name, disturb := range map[string]func(*pair, *testing.T){
		"computing goroutines": computeBeside, "a stopped peer": stopPeer, "an incast": incast,
		"bulk both ways": congest, "gets without credit": exhaustCredit,
	} {
		t.Run(name, func(t *testing.T) {
			p := connect(t, steady, 2)
			fences := earlyFences(t, p.a, p.b)
			put, _ := transfers(t, p.a, p.b, p.Endpoint, mib)
			stop := flood(t, 2, time.Millisecond, put)
			time.Sleep(100 * time.Millisecond)
			disturb(p, t)
			t.Log("longest put:", stop())
			require.Zero(t, fences.Load())
			require.Zero(t, p.restarts())
		})
	}
}

func computeBeside(*pair, *testing.T) {
	var computing sync.WaitGroup
	end := time.Now().Add(2 * time.Second)
	for range 4 * runtime.GOMAXPROCS(0) {
		computing.Go(func() {
			for sum := 0; time.Now().Before(end); {
				sum++
			}
		})
	}
	computing.Wait()
}

// stopPeer stops b's use of one device, and then of both.
func stopPeer(_ *pair, t *testing.T) {
	for range 5 {
		first := device(1).set(t, "process_stopped", 1)
		time.Sleep(100 * time.Millisecond)
		second := device(3).set(t, "process_stopped", 1)
		time.Sleep(100 * time.Millisecond)
		first()
		second()
		time.Sleep(100 * time.Millisecond)
	}
}

// incast has eight more nodes write to b, one of whose ports suddenly takes only 40 MB/s.
func incast(p *pair, t *testing.T) {
	hosts := []*host{p.b}
	for range 8 {
		h := start(t, steady, device(4).rail(), device(6).rail())
		e, err := h.Connect(deadline(t), p.b.Address())
		require.NoError(t, err)
		(&pair{t: t, Endpoint: e}).awaitRails(2)
		put, _ := transfers(t, h, p.b, e, 256*kib)
		defer flood(t, 1, 5*time.Millisecond, put)()
		hosts = append(hosts, h)
	}
	fences := earlyFences(t, hosts...)
	time.Sleep(100 * time.Millisecond)
	defer device(1).set(t, "ingress_us", 100)()
	time.Sleep(2 * time.Second)
	require.Zero(t, fences.Load())
}

// congest has b write to a too, while each rail in turn suddenly passes less than 20 MB/s.
func congest(p *pair, t *testing.T) {
	put, _ := transfers(t, p.b, p.a, p.back(), mib)
	defer flood(t, 2, time.Millisecond, put)()
	for i := range device(6) {
		time.Sleep(200 * time.Millisecond)
		near, far := (i%2*2).set(t, "packet_us", 200), (i%2*2+1).set(t, "packet_us", 200)
		time.Sleep(300 * time.Millisecond)
		near()
		far()
	}
}

func exhaustCredit(p *pair, t *testing.T) {
	_, get := transfers(t, p.a, p.b, p.Endpoint, 256*kib)
	defer flood(t, 48, 0, get)()
	for i := range device(6) {
		time.Sleep(200 * time.Millisecond)
		fast := (i % 2 * 2).set(t, "packet_us", 400)
		time.Sleep(300 * time.Millisecond)
		fast()
	}
}

// Guarantees 2, 3, 4 and 6. Each round has a session of its own, since a rail is fenced early only once a minute.
func TestEarlyFencesLandNoLateByte(t *testing.T) {
	rounds, random := 12, rand.New(rand.NewPCG(testenv.Seed(t), 0))
	if *long {
		rounds = 500
	}
	var fenced, stale int
	for i := 0; i < rounds && !t.Failed(); i++ {
		action := []string{"put", "get", "cancel", "revoke"}[i%4]
		t.Run(action, func(t *testing.T) {
			p := connect(t, steady, 2)
			fences := earlyFences(t, p.a, p.b)
			if p.hangUnder(action, random) {
				stale++
			}
			fenced += int(min(fences.Load(), 1))
		})
	}
	t.Logf("%d rounds, %d with stale data in the device, %d with an early fence", rounds, stale, fenced)
	if *long {
		require.Positive(t, fenced)
	}
}

// hangUnder hangs a device for 10 to 80 ms under an action, and reuses the memory as soon as that has returned. It reports whether the
// device has held data for that memory.
func (p *pair) hangUnder(action string, random *rand.Rand) (stale bool) {
	const size = mib
	t := p.t
	region, local := p.b.register(t, filled(size, 1), readWrite), p.a.register(t, filled(size, 1), rma.RemoteRead).Bytes()
	written, begin, hung := region.Bytes(), p.StartPut, device(1+2*random.IntN(2))
	if action == "get" {
		written, begin, hung = local, p.StartGet, hung-1
		p.awaitReads(region.Key(), local, hung)
	} else {
		p.awaitWrites(region.Key(), local, hung)
	}
	device(0).set(t, "packet_us", 20)
	device(2).set(t, "packet_us", 20)
	op := begin(region.Key(), 0, local)
	time.Sleep(time.Duration(random.IntN(1500)) * time.Microsecond)
	var resume func()
	if random.IntN(4) == 0 {
		resume = hung.set(t, "nic_hung", 1) // its firmware still responds
	} else {
		resume = hung.hang(t)
	}
	length, recovered := time.Duration(10+random.IntN(71))*time.Millisecond, make(chan struct{})
	time.AfterFunc(length, func() {
		resume()
		close(recovered)
	})
	time.Sleep(time.Millisecond)
	stale = hung.get("stale_bytes") > 0
	switch wait := time.Duration(random.Int64N(int64(length))); action {
	case "cancel":
		time.Sleep(wait)
		require.NoError(t, op.Cancel(deadline(t)))
	case "revoke":
		time.Sleep(wait)
		require.NoError(t, region.Revoke())
	default:
		require.NoError(t, op.Wait(deadline(t)))
	}
	clear(written)
	<-recovered
	if err := op.Wait(deadline(t)); !errors.Is(err, rma.ErrCanceled) && !errors.Is(err, rma.ErrRevoked) {
		require.NoError(t, err)
	}
	time.Sleep(5 * time.Millisecond)
	require.Zero(t, bytes.Count(written, []byte{1}), "late bytes landed")
	return stale
}
