//go:build fakehca

package fakehca

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// leaseRun has clients that lease a buffer on b, use it once from a, and release it, while b's own puts keep its send queues busy.
type leaseRun struct {
	*pair
	pool   *actors.Pool
	leases atomic.Int64
	stop   func()
	random *rand.Rand // of the test's goroutine

	mu sync.Mutex
	// lost holds the zeroed memory of buffers whose Release returned rma.ErrStillMapped. The pool never reuses it.
	lost [][]byte
}

func startLeaseRun(t *testing.T, cfg actors.Config) *leaseRun {
	for d := range device(4) {
		d.set(t, "jitter_us", 2000)
		d.set(t, "packet_us", 20)
		d.set(t, "window_tags", 3)
	}
	r := &leaseRun{pair: connect(t, cfg, 2), random: rand.New(rand.NewPCG(testenv.Seed(t), 0))}
	r.pool = r.b.newPool(t, 256*mib) // a failed device takes buffers out of use
	sink, bulk := r.a.Ref(r.a.register(t, make([]byte, 2*mib), readWrite)), make([]byte, 2*mib)
	running, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	r.stop = func() {
		cancel()
		clients.Wait()
	}
	t.Cleanup(r.stop)
	repeat := func(call func(context.Context) error) {
		clients.Go(func() {
			for err := error(nil); running.Err() == nil && assert.NoError(t, err); {
				ctx, done := context.WithTimeout(context.Background(), patience)
				err = call(ctx)
				done()
			}
		})
	}
	repeat(func(ctx context.Context) error { return r.b.Put(ctx, sink, 0, bulk) })
	for range 4 {
		local, err := r.a.Alloc(512 * kib)
		require.NoError(t, err)
		random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
		repeat(func(ctx context.Context) error { return r.useOnce(ctx, random, local[:16*kib+random.IntN(496*kib)]) })
	}
	return r
}

// useOnce puts to a new buffer or gets from it. A late write of an earlier lease shows as a byte of another value.
func (r *leaseRun) useOnce(ctx context.Context, random *rand.Rand, local []byte) error {
	buf, err := r.pool.Lease(ctx, len(local), readWrite)
	if err != nil {
		return err
	}
	value := byte(1 + random.IntN(255))
	if random.IntN(2) == 0 {
		copy(local, filled(len(local), value))
		err = r.a.Put(ctx, buf.Ref(), 0, local)
	} else {
		copy(buf.Bytes(), filled(len(local), value))
		err = r.a.Get(ctx, buf.Ref(), 0, local)
	}
	if n := 2*len(local) - bytes.Count(local, []byte{value}) - bytes.Count(buf.Bytes(), []byte{value}); err == nil && n > 0 {
		err = fmt.Errorf("%d late bytes landed in a leased buffer or its copy", n)
	}
	r.leases.Add(1)
	memory := buf.Bytes()
	clear(memory)
	released := buf.Release()
	if errors.Is(released, rma.ErrStillMapped) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.lost = append(r.lost, memory)
		return err
	}
	return errors.Join(err, released)
}

// lateBytes counts what has landed in lost buffers. Their puts had completed, so even a failed device must not write there.
func (r *leaseRun) lateBytes() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, memory := range r.lost {
		n += len(memory) - bytes.Count(memory, []byte{0})
	}
	return n
}

func (r *leaseRun) awaitLeases(n int64) {
	r.t.Helper()
	want := r.leases.Load() + n
	eventually(r.t, "the clients make progress", func() bool { return r.leases.Load() >= want || r.t.Failed() })
}

// Commands are slow, and the firmware pauses, but no device fails.
func TestLeasesLoseNoRail(t *testing.T) {
	rounds := 15
	if *long {
		rounds = 100
	}
	written, read := device(1).since("written_bytes"), device(0).since("read_bytes")
	r := startLeaseRun(t, actors.Config{Policy: redial, Health: steady.Health})
	for range rounds {
		resume := device(r.random.IntN(4)).set(t, "firmware_hung", 1)
		time.Sleep(time.Duration(r.random.IntN(30_000)) * time.Microsecond) // the length of the pause
		resume()
		r.awaitLeases(25)
		require.Zero(t, r.restarts(), "a rail was lost without a device fault")
	}
	r.stop()
	t.Logf("%d leases, 0 late bytes, 0 reconnects; on the first rail %d MiB written and %d MiB read in place",
		r.leases.Load(), written()/mib, read()/mib)
	require.Empty(t, r.lost)
	require.Positive(t, written())
	require.Positive(t, read())
}

// In each round a device of b stops with writes in flight, and its commands fail. It then delivers that data before it runs a command.
func TestLeasesLandNoLateByteWhileCommandsFail(t *testing.T) {
	rounds := 2
	if *long {
		rounds = 30
	}
	r := startLeaseRun(t, actors.Config{Policy: redial})
	for range rounds {
		d := device(1 + 2*r.random.IntN(2))
		r.awaitRails(2)
		restarts, written := r.restarts(), d.since("written_bytes")
		eventually(t, d.name()+" is writing", func() bool { return written() > 0 })
		repair := d.set(t, "firmware_errno", int64([]syscall.Errno{syscall.ETIMEDOUT, syscall.EIO}[r.random.IntN(2)]))
		resume := d.set(t, "nic_hung", 1)
		eventually(t, "the rail has failed", func() bool { return r.restarts() > restarts })
		time.Sleep(time.Second) // the length of the fault, in which puts that must wait could complete
		resume()
		require.Zero(t, r.lateBytes(), "late bytes landed after their put had completed")
		repair()
		r.awaitLeases(25)
	}
	r.stop()
	t.Logf("%d device faults, %d leases, %d kept out of the pool, 0 late bytes", rounds, r.leases.Load(), len(r.lost))
}
