package member

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/examples/replicator/internal/council"
	"railyard/examples/replicator/internal/diskwatch"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
)

const volumeSize = 4 << 20

// host is a member with its node, store and council. Member is nil while it is stopped.
type host struct {
	*Member
	t       *testing.T
	network *railtest.Network
	name    replica.Name
	peers   []replica.Name
	dir     string
	parts   Config
	logs    *observer.ObservedLogs
	faulty  *faultyDisk // nil: a plain directory
}

// cluster has three hosts that know each other, and three spare ones that know those.
type cluster struct {
	t     *testing.T
	ctx   context.Context
	hosts []*host
}

func fresh(c *Config)    { c.Fresh = true }
func restored(c *Config) { c.Restored = true }
func forced(c *Config)   { c.ForceSurvivor = true }

// virtually runs a test in virtual time, beside the others.
func virtually(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(limit) }) // protoactor's throttle for dead letters ends by itself
		test(t)
	})
}

func newCluster(t *testing.T) *cluster {
	ctx, done := context.WithTimeout(t.Context(), 6*limit)
	t.Cleanup(done)
	c, network := &cluster{t: t, ctx: ctx}, railtest.NewNetwork()
	names := []replica.Name{"a:1", "b:1", "c:1", "x:1", "y:1", "z:1"}
	for _, name := range names {
		h := &host{t: t, network: network, name: name, dir: filepath.Join(testenv.MemoryDir(t), "data")}
		h.peers = slices.DeleteFunc(slices.Clone(names[:3]), func(peer replica.Name) bool { return peer == name })
		t.Cleanup(h.stop)
		c.hosts = append(c.hosts, h)
	}
	return c
}

// newVolume returns a healthy volume whose first block holds 1, its primary and its replicas.
func newVolume(t *testing.T) (c *cluster, p, a, b *host) {
	c = newCluster(t)
	for _, h := range c.hosts[:3] {
		h.start(fresh)
	}
	c.write(0, 1)
	at := slices.Index(c.hosts, c.healthy(3))
	return c, c.hosts[at], c.hosts[(at+1)%3], c.hosts[(at+2)%3]
}

func (h *host) start(options ...func(*Config)) {
	h.t.Helper()
	require.NoError(h.t, h.try(options...))
}

// try returns the error of Start.
func (h *host) try(options ...func(*Config)) (err error) {
	core, logs := observer.New(zap.InfoLevel)
	news := make(chan struct{}, 1)
	cfg := Config{Log: zap.New(core), News: news, Failed: func(err error) { h.t.Error(err) },
		System: actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })),
		Settings: replica.Settings{Volume: 1, Size: volumeSize, Level: replica.LevelC, Staging: 1 << 20, Window: 1 << 20, Pending: 1 << 20,
			Lease: 300 * time.Millisecond, Beat: 50 * time.Millisecond, Retry: 100 * time.Millisecond, Stall: 800 * time.Millisecond,
			DiskTimeout: limit}, Watch: new(diskwatch.Watch)}
	for _, option := range options {
		option(&cfg)
	}
	require.NoError(h.t, os.MkdirAll(h.dir, 0o700))
	disk := store.Disk(store.Dir(h.dir))
	if h.faulty != nil {
		disk = h.faulty
	}
	cfg.Store, err = store.Open(store.Config{Disk: disk, Volume: 1, Size: int64(cfg.Settings.Size), Log: cfg.Settings.Staging,
		Watch: cfg.Watch})
	require.NoError(h.t, err)
	cfg.Node, err = actors.Start(cfg.System, actors.Config{Transports: []rail.Kind{h.network.Kind()}, Secret: []byte(h.t.Name()),
		Rails: []rail.Binding{{Kind: railtest.KindPipe, Address: string(h.name)}}})
	require.NoError(h.t, err)
	cfg.Council, err = council.Start(council.Config{Node: cfg.Node, Members: append(slices.Clone(h.peers), h.name), Managed: true,
		Dir: filepath.Join(h.dir, "council"), Changed: func(replica.Roster) { notify(news) }})
	require.NoError(h.t, err)
	h.parts, h.logs = cfg, logs
	if h.Member, err = Start(cfg); err != nil {
		h.stop()
	}
	return err
}

func (h *host) stop() {
	if h.Member != nil {
		h.Close()
	}
	if h.parts.Node != nil {
		ctx, done := context.WithTimeout(context.Background(), 5*time.Second)
		defer done()
		assert.NoError(h.t, h.parts.Council.Close())
		_ = h.parts.Node.Shutdown(ctx) // peers may be gone
		assert.NoError(h.t, h.parts.Store.Close())
	}
	h.Member, h.parts = nil, Config{}
}

func (h *host) wipe() {
	h.stop()
	require.NoError(h.t, os.RemoveAll(h.dir))
}

// rot changes a byte of the image of a stopped host.
func (h *host) rot(block int64) {
	f, err := os.OpenFile(filepath.Join(h.dir, "image"), os.O_WRONLY, 0)
	require.NoError(h.t, err)
	_, err = f.WriteAt([]byte{0xff}, block*store.Block+7)
	require.NoError(h.t, errors.Join(err, f.Close()))
}

// holds checks a block of the host's own copy.
func (h *host) holds(block int64, value byte) {
	h.t.Helper()
	got := make([]byte, store.Block)
	require.NoError(h.t, h.parts.Store.Read(got, block*store.Block))
	require.Equal(h.t, store.Block, bytes.Count(got, []byte{value}), "block %d at %s", block, h.name)
}

func (c *cluster) until(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(2 * limit); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			for _, h := range c.running() {
				c.t.Logf("%s: %+v %+v", h.name, h.Status(), h.parts.Council.Roster())
			}
			c.t.Fatal("timed out: " + what)
		}
	}
}

func (c *cluster) running() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.Member == nil })
}

// waits returns the host's Wait with a code, once it has one.
func (c *cluster) waits(h *host, code string) (found replica.Wait) {
	c.t.Helper()
	c.until("a wait for "+code, func() bool {
		return slices.ContainsFunc(h.Status().Waiting, func(w replica.Wait) bool { found = w; return w.Code == code })
	})
	return found
}

// healthy returns the primary once exactly so many members are in sync, up to date and voting.
func (c *cluster) healthy(members int) (primary *host) {
	c.t.Helper()
	c.until("a healthy volume", func() bool {
		return slices.ContainsFunc(c.running(), func(h *host) bool {
			primary = h
			s, count := h.Status(), 1
			for _, p := range s.Peers {
				if r, err := h.call(c.ctx, p.Name, request{}); err == nil && !r.Abstains && !r.Adjusting && len(r.Roster.InSync) == members &&
					p.InSync && p.Running && !p.Filling && p.Behind == 0 {
					count++
				}
			}
			return s.Open && count == members && len(h.parts.Council.Roster().InSync) == members
		})
	})
	return primary
}

// do runs an operation at whichever host is the primary.
func (c *cluster) do(operation func(*host) error) (err error) {
	c.t.Helper()
	c.until("service", func() bool {
		return slices.ContainsFunc(c.running(), func(h *host) bool {
			if !h.Status().Open {
				return false
			}
			err = operation(h)
			return !errors.Is(err, nbd.ErrGone)
		})
	})
	return err
}

func (c *cluster) write(block int64, value byte) {
	c.t.Helper()
	require.NoError(c.t, c.do(func(h *host) error {
		return h.Write(c.ctx, replica.Write{Offset: uint64(block * store.Block), Length: store.Block, Data: bytes.Repeat([]byte{value}, store.Block)})
	}))
}

func (c *cluster) read(block int64) ([]byte, error) {
	got := make([]byte, store.Block)
	return got, c.do(func(h *host) error { return h.Device().ReadAt(c.ctx, got, block*store.Block) })
}

func (c *cluster) reads(block int64, value byte) {
	c.t.Helper()
	got, err := c.read(block)
	require.NoError(c.t, err)
	require.Equal(c.t, store.Block, bytes.Count(got, []byte{value}), "block %d", block)
}
