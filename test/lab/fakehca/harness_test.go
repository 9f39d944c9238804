//go:build fakehca

package fakehca

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/ebitengine/purego"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
)

const (
	kib, mib, gib = 1 << 10, 1 << 20, 1 << 30
	readWrite     = rma.RemoteRead | rma.RemoteWrite
	// patience bounds every wait. Only a failure reaches it.
	patience = 20 * time.Second
	// forever is a delay that lasts until its setting is cleared, in microseconds.
	forever = int64(time.Hour / time.Microsecond)
)

var long = flag.Bool("long", false, "run 1,000 rounds of cancel and revoke, and time the stalls during hangs of 60 s")

var (
	fakeSet func(device int32, name string, value int64)
	fakeGet func(device int32, name string) int64
)

func TestMain(m *testing.M) {
	lib, err := purego.Dlopen("libibverbs.so.1", purego.RTLD_NOW)
	if err == nil {
		_, err = purego.Dlsym(lib, "fake_set")
	}
	if err != nil {
		fmt.Println("start these tests with test/lab/fakehca/run:", err)
		os.Exit(2)
	}
	purego.RegisterLibFunc(&fakeSet, lib, "fake_set")
	purego.RegisterLibFunc(&fakeGet, lib, "fake_get")
	os.Exit(m.Run())
}

// device is one of the stand-in's devices. All tests share them, so none runs in parallel.
type device int32

func (d device) name() string { return fmt.Sprint("fake", int(d)) }

func (d device) rail(options ...rail.BindingOption) rail.Binding {
	return rail.Verbs(d.name(), 1, options...)
}

// get returns a setting or counter of libibverbs/fake.h.
func (d device) get(name string) int64 { return fakeGet(int32(d), name) }

// since returns a function that reports by how much a counter has risen.
func (d device) since(name string) func() int64 {
	before := d.get(name)
	return func() int64 { return d.get(name) - before }
}

// set changes a setting until undo is called or the test ends.
func (d device) set(t *testing.T, name string, value int64) (undo func()) {
	before := d.get(name)
	fakeSet(int32(d), name, value)
	undo = sync.OnceFunc(func() { fakeSet(int32(d), name, before) })
	t.Cleanup(undo)
	return undo
}

// refuse makes a control call fail.
func (d device) refuse(t *testing.T, call string, errno syscall.Errno) (undo func()) {
	return d.set(t, call+".errno", int64(errno))
}

// hang stops the firmware and the data path. On recovery the stale data lands before any waiting command runs, which is the worst order.
func (d device) hang(t *testing.T) (resume func()) {
	firmware, nic := d.set(t, "firmware_hung", 1), d.set(t, "nic_hung", 1)
	return func() {
		nic()
		firmware()
	}
}

// models are the kinds of device, as settings that differ from the defaults.
var models = map[string]map[string]int64{
	"mlx5":      {},
	"slow mlx5": {"jitter_us": 5000},
	"bnxt_re":   {"alloc_mw.errno": int64(syscall.EOPNOTSUPP), "max_inline": 96, "scatter_bytes": 0},
}

// eachModel runs a test with devices 0 to 3 as each model.
func eachModel(t *testing.T, test func(t *testing.T)) {
	for name, settings := range models {
		t.Run(name, func(t *testing.T) {
			for d := range device(4) {
				for setting, value := range settings {
					d.set(t, setting, value)
				}
			}
			test(t)
		})
	}
}

// host is a node with an actor named "echo".
type host struct {
	*actors.Node
	root *actor.RootContext
}

// redial reconnects without a backoff, for tests that break many connections.
var redial = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
	return supervision.Directive{Action: supervision.Restart, Delay: 2 * time.Millisecond}
})

// steady keeps a busy machine from causing failovers in tests that count.
var steady = actors.Config{Health: rail.HealthConfig{Floor: patience, Ceiling: patience}}

func newSystem() *actor.ActorSystem {
	return actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

func start(t *testing.T, cfg actors.Config, rails ...rail.Binding) *host {
	system := newSystem()
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if c.Sender() != nil {
			c.Respond(c.Message())
		}
	}), "echo")
	require.NoError(t, err)
	cfg.Rails, cfg.Insecure = rails, true
	node, err := actors.Start(system, cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = node.Shutdown(ctx) // some tests leave a rail broken
	})
	return &host{node, system.Root}
}

// pair is two connected nodes. a has the even devices and initiates, b has the odd ones.
type pair struct {
	t    *testing.T
	a, b *host
	*endpoint.Endpoint
}

// connect starts two nodes with as many verbs rails each. When the test ends they must have freed everything on their devices.
func connect(t *testing.T, cfg actors.Config, rails int) *pair {
	var near, far []rail.Binding
	for i := range device(rails) {
		near, far = append(near, (2*i).rail()), append(far, (2*i+1).rail())
	}
	return connectRails(t, cfg, near, far)
}

func connectRails(t *testing.T, cfg actors.Config, near, far []rail.Binding) *pair {
	for d := range device(4) {
		objects := d.since("objects")
		t.Cleanup(func() {
			eventually(t, "the nodes have freed everything on "+d.name(), func() bool { return objects() <= 0 })
		})
	}
	p := &pair{t: t, a: start(t, cfg, near...), b: start(t, cfg, far...)}
	var err error
	p.Endpoint, err = p.a.Connect(deadline(t), p.b.Address())
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("a: %+v\nb: %+v", p.a.Snapshot(), p.b.Snapshot())
		}
	})
	p.awaitRails(len(near))
	return p
}

// joinServer connects a new node on the devices to a server.
func joinServer(t *testing.T, server *host, devices ...device) *pair {
	var rails []rail.Binding
	for _, d := range devices {
		rails = append(rails, d.rail())
	}
	p := &pair{t: t, a: start(t, steady, rails...), b: server}
	var err error
	p.Endpoint, err = p.a.Connect(deadline(t), server.Address())
	require.NoError(t, err)
	p.awaitRails(len(devices))
	return p
}

// awaitRails waits until so many rails are up and have answered a heartbeat.
func (p *pair) awaitRails(want int) {
	p.t.Helper()
	eventually(p.t, "the rails are up", func() bool {
		up := 0
		for _, r := range p.Rails() {
			if r.State == rail.Up && r.RoundTrip > 0 {
				up++
			}
		}
		return up >= want
	})
}

func (p *pair) restarts() (n uint64) {
	for _, r := range p.Rails() {
		n += r.Restarts
	}
	return n
}

// roundTrip puts from, gets it back into another buffer, and compares.
func (p *pair) roundTrip(key rma.Key, from, into []byte) {
	p.t.Helper()
	clear(into)
	require.NoError(p.t, p.Put(deadline(p.t), key, 0, from))
	require.NoError(p.t, p.Get(deadline(p.t), key, 0, into))
	require.True(p.t, bytes.Equal(from, into), "the get returned other bytes than the put wrote")
}

// awaitWrites repeats a put until each of the devices has received an RDMA write.
func (p *pair) awaitWrites(key rma.Key, data []byte, devices ...device) {
	p.t.Helper()
	for _, d := range devices {
		p.repeatUntil(d.name()+" receives an RDMA write", d.since("written_bytes"), func() *rma.Op { return p.StartPut(key, 0, data) })
	}
}

// awaitReads repeats a get until a device has read straight into its destination.
func (p *pair) awaitReads(key rma.Key, into []byte, d device) {
	p.t.Helper()
	p.repeatUntil(d.name()+" reads in place", d.since("read_bytes"), func() *rma.Op { return p.StartGet(key, 0, into) })
}

// repeatUntil repeats a transfer until a counter is positive. It starts more and more of them at once, because a single one builds no
// queue, and so may never leave the rail that seems fastest.
func (p *pair) repeatUntil(what string, counter func() int64, start func() *rma.Op) {
	p.t.Helper()
	rounds := 0
	eventually(p.t, what, func() bool {
		ops := make([]*rma.Op, 1+rounds/20)
		rounds++
		for i := range ops {
			ops[i] = start()
		}
		for _, op := range ops {
			require.NoError(p.t, op.Wait(deadline(p.t)))
		}
		return counter() > 0
	})
}

func (h *host) ping(to *host) error {
	_, err := h.root.RequestFuture(actor.NewPID(to.Address(), "echo"), wrapperspb.String("ping"), patience).Result()
	return err
}

func (h *host) register(t *testing.T, memory []byte, rights rma.Rights) *rma.Region {
	region, err := h.Register(memory, rights)
	require.NoError(t, err)
	return region
}

// load repeats a call in the background.
type load struct {
	calls   atomic.Int64
	longest time.Duration // valid after stop
	stop    func()
}

func startLoad(t *testing.T, call func() error) *load {
	l, quit, done := new(load), make(chan struct{}), make(chan struct{})
	l.stop = sync.OnceFunc(func() {
		close(quit)
		<-done
	})
	t.Cleanup(l.stop)
	go func() {
		defer close(done)
		for {
			begin := time.Now()
			if !assert.NoError(t, call()) {
				return
			}
			l.longest = max(l.longest, time.Since(begin))
			l.calls.Add(1)
			select {
			case <-quit:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	return l
}

// awaitProgress waits until each load has completed 5 more calls.
func awaitProgress(t *testing.T, loads ...*load) {
	t.Helper()
	for i, l := range loads {
		want := l.calls.Load() + 5
		eventually(t, fmt.Sprintf("load %d makes progress", i), func() bool { return l.calls.Load() >= want })
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !condition(); time.Sleep(time.Millisecond) {
		require.True(t, time.Now().Before(end), "timed out waiting until %s", what)
	}
}

func deadline(t *testing.T) context.Context { return timeout(t, patience) }

func timeout(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func filled(size int, value byte) []byte { return bytes.Repeat([]byte{value}, size) }

// mmap maps memory, or a file if fd is not -1, until the test ends. Call it before connect, so that the nodes stop first.
func mmap(t *testing.T, fd, size, protection, flags int) []byte {
	memory, err := unix.Mmap(fd, 0, size, protection, flags)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, unix.Munmap(memory)) })
	return memory
}

// untouched returns memory that takes no RAM until it is written.
func untouched(t *testing.T, size int) []byte {
	return mmap(t, -1, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
}
