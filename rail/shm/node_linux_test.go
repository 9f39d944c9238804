package shm

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
)

const patience = 30 * time.Second

// recording is the transport with access to the connections that it has dialed.
type recording struct {
	Kind
	mu    sync.Mutex
	conns []*conn
}

func (k *recording) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	c, err := k.Kind.Dial(ctx, local, remote)
	if err == nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.conns = append(k.conns, c.(*conn))
	}
	return c, err
}

// damage changes the rings that this end writes, and reports whether one was in use.
func (k *recording) damage(change func(*ring)) (done bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.conns {
		if c.running.Load() && c.enter() {
			change(c.own)
			c.send(wakeUp, nil)
			c.inside.RUnlock()
			done = true
		}
	}
	return done
}

func startNode(t *testing.T, kind rail.Kind, change func(*actors.Config)) *actors.Node {
	t.Helper()
	local, err := Binding()
	require.NoError(t, err)
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), local}, Transports: []rail.Kind{kind}}
	cfg.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
		return supervision.Directive{Action: supervision.Restart, Delay: time.Millisecond}
	})
	if change != nil {
		change(&cfg)
	}
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	node, err := actors.Start(actors.NewSystem(quiet), cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = node.Shutdown(ctx) // some peers are dead
	})
	return node
}

func sharedRail(e *endpoint.Endpoint) rail.Status {
	for _, r := range e.Rails() {
		if r.Kind == Name {
			return r
		}
	}
	return rail.Status{}
}

func connectShared(t *testing.T, from *actors.Node, address string) *endpoint.Endpoint {
	t.Helper()
	e, err := from.Connect(t.Context(), address)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return sharedRail(e).State == rail.Up }, patience, time.Millisecond)
	return e
}

func TestGarbageInTheRingCostsOnlyTheConnection(t *testing.T) {
	garbage := make([]byte, ringSize)
	_, _ = rand.Read(garbage)
	for name, change := range map[string]func(*ring){
		"written": func(r *ring) { r.written.Store(mathrand.Uint64() | 1<<40) },
		"read":    func(r *ring) { r.read.Store(mathrand.Uint64() | 1<<40) },
		"data":    func(r *ring) { copy(r.data, garbage) },
	} {
		t.Run(name, func(t *testing.T) {
			checked := func(c *actors.Config) { c.Checksums = true } // nothing else can tell garbage from a put's data
			kind := new(recording)
			a, b := startNode(t, kind, checked), startNode(t, New(), checked)
			region, err := b.Register(make([]byte, 4<<20), rma.RemoteRead|rma.RemoteWrite)
			require.NoError(t, err)
			e, data, back := connectShared(t, a, b.Address()), make([]byte, region.Len()), make([]byte, region.Len())
			for round, end := byte(1), time.Now().Add(patience); sharedRail(e).Restarts < 3; round++ {
				require.True(t, time.Now().Before(end), "the damage goes unnoticed")
				copy(data, bytes.Repeat([]byte{round}, len(data)))
				put := e.StartPut(region.Key(), 0, data)
				time.Sleep(time.Duration(round%8) * 200 * time.Microsecond) // at different stages of the put
				kind.damage(change)
				require.NoError(t, put.Wait(t.Context()))
				require.NoError(t, e.Get(t.Context(), region.Key(), 0, back))
				require.True(t, bytes.Equal(data, back))
			}
			require.NoError(t, e.Err())
		})
	}
}

func TestTCPStandsByUntilSharedMemoryFails(t *testing.T) {
	noRedial := func(c *actors.Config) {
		c.Health = rail.HealthConfig{Floor: patience, Ceiling: patience}
		c.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
			return supervision.Directive{Action: supervision.Restart, Delay: time.Hour}
		})
	}
	kind := new(recording)
	a, b := startNode(t, kind, noRedial), startNode(t, New(), noRedial)
	region, err := b.Register(make([]byte, 8<<20), rma.RemoteWrite)
	require.NoError(t, err)
	e, data := connectShared(t, a, b.Address()), make([]byte, region.Len())
	overTCP := func() uint64 {
		before := e.Stats().BytesOut - sharedRail(e).BytesOut
		require.NoError(t, e.Put(t.Context(), region.Key(), 0, data))
		return e.Stats().BytesOut - sharedRail(e).BytesOut - before
	}
	require.Less(t, overTCP(), region.Len()/20)
	// The next frame overwrites the counter, which undoes the damage unless the peer has already seen it.
	require.Eventually(t, func() bool {
		kind.damage(func(r *ring) { r.written.Store(1 << 60) })
		return sharedRail(e).State != rail.Up
	}, patience, time.Millisecond)
	require.GreaterOrEqual(t, overTCP(), region.Len())
}

func TestRequireTLSRefusesSharedMemory(t *testing.T) {
	local, err := Binding()
	require.NoError(t, err)
	_, err = actors.Start(actors.NewSystem(), actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), local},
		Transports: []rail.Kind{New()}, RequireTLS: true, TLS: &tls.Config{Certificates: make([]tls.Certificate, 1), RootCAs: x509.NewCertPool()}})
	require.ErrorIs(t, err, actors.ErrConfig)
	require.ErrorContains(t, err, Name)
}

func TestPeerCannotWriteOrResizeARing(t *testing.T) {
	own, fd, err := createRing()
	require.NoError(t, err)
	defer own.unmap()
	defer unix.Close(fd)
	_, err = mapRing(fd, unix.PROT_READ|unix.PROT_WRITE)
	require.ErrorIs(t, err, unix.EPERM)
	_, err = unix.Pwrite(fd, []byte{1}, 0)
	require.ErrorIs(t, err, unix.EPERM)
	require.ErrorIs(t, unix.Ftruncate(fd, 0), unix.EPERM)
	theirs, err := openRing(fd)
	require.NoError(t, err)
	defer theirs.unmap()
	require.ErrorIs(t, unix.Mprotect(theirs.mapping, unix.PROT_READ|unix.PROT_WRITE), unix.EACCES)
}

func TestRingThatCouldFaultIsRefused(t *testing.T) {
	for name, file := range map[string]struct{ size, seals int }{
		"unsealed":  {headerSize + ringSize, 0},
		"too short": {headerSize, unix.F_SEAL_SHRINK},
	} {
		fd, err := unix.MemfdCreate("test", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
		require.NoError(t, err)
		require.NoError(t, unix.Ftruncate(fd, int64(file.size)))
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, file.seals)
		require.NoError(t, err)
		_, err = openRing(fd)
		require.ErrorIs(t, err, errBadRing, name)
		require.NoError(t, unix.Close(fd))
	}
}

func TestNodesOnOtherHostsDoNotPairTheirRails(t *testing.T) {
	kind := new(recording)
	core, warnings := observer.New(zap.WarnLevel)
	a := startNode(t, kind, func(c *actors.Config) { c.Logger = zap.New(core) })
	b := startNode(t, New(), func(c *actors.Config) { c.Rails[1].Plane = "shm-another-host" })
	e, err := a.Connect(t.Context(), b.Address())
	require.NoError(t, err)
	report, err := e.CheckPaths(t.Context())
	require.NoError(t, err)
	require.Len(t, report.Local.NICs, 1)
	require.Empty(t, warnings.All())
	require.Len(t, e.Rails(), 1)
	kind.mu.Lock()
	defer kind.mu.Unlock()
	require.Empty(t, kind.conns)
}

const asWriter = "RAILYARD_SHM_TEST_WRITER"

// writeForever is the child process of TestKilledPeer. Its input is a Ref.
func writeForever(t *testing.T) {
	ref, err := io.ReadAll(os.Stdin)
	require.NoError(t, err)
	fields, err := rma.Ref(ref).Fields()
	require.NoError(t, err)
	node, data := startNode(t, New(), nil), bytes.Repeat([]byte{1}, int(fields.Len))
	e := connectShared(t, node, fields.Node)
	for told, end := false, time.Now().Add(patience); time.Now().Before(end); {
		require.NoError(t, node.Put(t.Context(), ref, 0, data))
		if !told && sharedRail(e).BytesOut > fields.Len {
			told = true
			fmt.Println("writing")
		}
	}
}

func ringsMapped(t *testing.T) int {
	maps, err := os.ReadFile("/proc/self/maps")
	require.NoError(t, err)
	return bytes.Count(maps, []byte("railyard-ring"))
}

func TestKilledPeer(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	if os.Getenv(asWriter) != "" {
		writeForever(t)
		return
	}
	node := startNode(t, New(), func(c *actors.Config) { c.OutageLimit = patience / 3 })
	region, err := node.Register(make([]byte, 8<<20), rma.RemoteWrite)
	require.NoError(t, err)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestKilledPeer$")
	// A write, unlike an argument, shows the race detector that the child learns the address only after Start.
	child.Env, child.Stdin = append(os.Environ(), asWriter+"=1"), bytes.NewReader(node.Ref(region))
	out, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "writing\n", line)
	require.Positive(t, ringsMapped(t))
	require.NoError(t, child.Process.Kill())
	require.Error(t, child.Wait())

	require.NoError(t, region.Revoke())
	clear(region.Bytes())
	require.Eventually(t, func() bool { return len(node.Snapshot().Endpoints) == 0 && ringsMapped(t) == 0 }, patience, 10*time.Millisecond)
	require.Equal(t, len(region.Bytes()), bytes.Count(region.Bytes(), []byte{0}))
	next, err := node.Register(region.Bytes(), rma.RemoteWrite)
	require.NoError(t, err)
	require.NoError(t, connectShared(t, startNode(t, New(), nil), node.Address()).Put(t.Context(), next.Key(), 0, []byte{1}))
}

func TestUnreadLastsUntilTheRingIsRead(t *testing.T) {
	c := new(conn)
	require.False(t, c.Unread(), "before the peer's ring has arrived")
	c.own = &ring{header: new(header)}
	c.peer.Store(&ring{header: new(header)})
	c.peer.Load().written.Store(64)
	require.True(t, c.Unread())
	c.own.read.Store(64)
	require.False(t, c.Unread())
}
