package endpoint

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// checkpoint is transport middleware that records operations, and keeps their messages back while it is closed.
type checkpoint struct {
	mu     sync.Mutex
	seen   map[string]map[wire.OpID]bool // by kind and size
	closed bool
	kept   []func()
}

func (c *checkpoint) props(p *actor.Props) *actor.Props {
	return p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(ctx actor.ReceiverContext, env *actor.MessageEnvelope) {
			root, self, message := ctx.ActorSystem().Root, ctx.Self(), env.Message
			if c.passes(message, func() { root.Send(self, message) }) {
				next(ctx, env)
			}
		}
	}))
}

func (c *checkpoint) passes(message any, resend func()) bool {
	var kind string
	var manifest *rail.Manifest
	switch m := message.(type) {
	case *rail.Put:
		kind, manifest = "put", m.Manifest
	case *rail.Get:
		kind, manifest = "get", m.Manifest
	case *rail.Serve:
		kind, manifest = "serve", m.Manifest
	case *rail.Cancel:
		kind, manifest = "cancel", m.Manifest
	default:
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range manifest.Operations {
		key := fmt.Sprint(kind, " ", o.Size)
		if c.seen[key] == nil {
			c.seen[key] = make(map[wire.OpID]bool)
		}
		c.seen[key][o.ID] = true
	}
	if c.closed {
		c.kept = append(c.kept, resend)
	}
	return !c.closed
}

func (c *checkpoint) setClosed(closed bool) {
	c.mu.Lock()
	kept := c.kept
	c.closed, c.kept = closed, nil
	c.mu.Unlock()
	for _, resend := range kept {
		resend()
	}
}

func (c *checkpoint) expect(t *testing.T, n int, kind string, size int) {
	t.Helper()
	key := fmt.Sprint(kind, " ", size)
	eventually(t, fmt.Sprint(n, " of ", key), func() (bool, any) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.seen[key]) == n, len(c.seen[key])
	})
}

func bedWithCheckpoint(t *testing.T, kind string) (*bed, *checkpoint) {
	c := &checkpoint{seen: make(map[string]map[wire.OpID]bool)}
	return newBed(t, kind, bedSpec{both: func(cfg *Config) { cfg.Health, cfg.TransportProps = patientHealth, c.props }}), c
}

func TestMiddlewareHoldsOperationsBack(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		bd, c := bedWithCheckpoint(t, kind)
		for _, size := range []int{8, 4 << 10, 4 << 20} {
			region := bd.b.register(t, 3*size, rma.RemoteWrite|rma.RemoteRead)
			data := bytes.Repeat([]byte{7}, size)
			c.setClosed(true)
			put := bd.ab.StartPut(region.Key(), 0, data)
			canceled := bd.ab.StartPut(region.Key(), uint64(size), data)
			get := bd.ab.StartGet(region.Key(), uint64(2*size), make([]byte, size))
			c.expect(t, 2, "put", size)
			c.expect(t, 1, "get", size)
			require.NoError(t, canceled.Cancel(t.Context()))
			require.ErrorIs(t, canceled.Err(), rma.ErrCanceled)
			c.expect(t, 1, "cancel", size)

			time.Sleep(20 * time.Millisecond) // no event marks a write that does not happen
			require.False(t, put.Finished() || get.Finished())
			require.Zero(t, bytes.Count(region.Bytes(), []byte{7}), "a put of %d bytes was written while held", size)
			c.expect(t, 0, "serve", size)

			c.setClosed(false)
			require.NoError(t, put.Wait(t.Context()))
			require.NoError(t, get.Wait(t.Context()))
			require.True(t, bytes.HasPrefix(region.Bytes(), data))
			require.Equal(t, size, bytes.Count(region.Bytes(), []byte{7}), "the canceled put was written")
		}
		bd.nobodyDown()
	})
}

func TestMiddlewareSeesEveryConcurrentOperation(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		const callers, each = 32, 50
		bd, c := bedWithCheckpoint(t, kind)
		putAndGet(t, bd, callers, each)
		for _, kind := range []string{"put", "get", "serve"} {
			c.expect(t, callers*each, kind, 8)
		}
	})
}

// A message that middleware drops blocks nothing else. Its operations stay open until they are canceled or their rail is replaced.
func TestMiddlewareDropsOperations(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		bd, c := bedWithCheckpoint(t, kind)
		region := bd.b.register(t, 3, rma.RemoteWrite)
		c.setClosed(true)
		canceled, resent := bd.ab.StartPut(region.Key(), 0, []byte{1}), bd.ab.StartPut(region.Key(), 1, []byte{2})
		c.expect(t, 2, "put", 1)
		c.mu.Lock()
		dropped := c.kept
		c.closed, c.kept = false, nil
		c.mu.Unlock()

		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 2, []byte{3}))
		require.NoError(t, canceled.Cancel(t.Context()))
		require.False(t, resent.Finished())
		for _, cable := range bd.cables {
			cable.Reset()
		}
		require.NoError(t, resent.Wait(t.Context()))
		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 1, []byte{4}))
		for _, resend := range dropped {
			resend()
		}
		require.NoError(t, bd.ab.Flush(t.Context()))
		require.Equal(t, []byte{0, 4, 3}, region.Bytes(), "a stale message has no effect")
	})
}

// Middleware may run in a caller, a writer or a reader. A panic in any of them costs only the connection.
func TestMiddlewarePanicsAtSmallOperations(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		for _, at := range []string{"*rail.Put", "*rail.Get", "*rail.Serve"} {
			b := &bomb{at: at, every: 10, times: 3}
			bd := newBed(t, kind, bedSpec{both: func(cfg *Config) {
				withoutBackoff(t)(cfg)
				cfg.TransportProps = spy(b.see)
			}})
			putAndGet(t, bd, 8, 40)
			require.Equal(t, b.times, b.count(), at)
			bd.nobodyDown()
		}
	})
}

// putAndGet has concurrent callers write 8 bytes and read them back.
func putAndGet(t *testing.T, bd *bed, callers, each int) {
	key := bd.b.register(t, callers*8, rma.RemoteWrite|rma.RemoteRead).Key()
	var all sync.WaitGroup
	for who := range uint64(callers) {
		all.Go(func() {
			for i := range byte(each) {
				want, got := bytes.Repeat([]byte{i}, 8), make([]byte, 8)
				assert.NoError(t, bd.ab.Put(t.Context(), key, who*8, want))
				assert.NoError(t, bd.ab.Get(t.Context(), key, who*8, got))
				assert.Equal(t, want, got)
			}
		})
	}
	all.Wait()
}

// Middleware may keep a message and pass it on later, so the record that it refers to must never stand for another get.
func TestMiddlewareSeesANewRecordForEachReply(t *testing.T) {
	const gets = 50
	var mu sync.Mutex
	records := make(map[*session.Op]bool)
	bd := newBed(t, "tcp", bedSpec{both: func(cfg *Config) {
		cfg.Health = patientHealth
		cfg.TransportProps = spy(func(m any) {
			if serve, ok := m.(*rail.Serve); ok {
				mu.Lock()
				defer mu.Unlock()
				records[serve.Op.(*session.Op)] = true
			}
		})
	}})
	key := bd.b.register(t, 8, rma.RemoteRead).Key()
	for range gets {
		require.NoError(t, bd.ab.Get(t.Context(), key, 0, make([]byte, 8)))
	}
	mu.Lock()
	defer mu.Unlock()
	require.Len(t, records, gets)
}
