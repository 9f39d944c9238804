package actors_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"

	"railyard/actors"
	"railyard/rma"
)

// BenchmarkUploads measures three ways to hand a value to an actor (docs/guides/memory.md): four callers, two loopback rails, both
// nodes in one process. The ways take turns, so that other load affects them alike. "heap" is the bytes that both nodes allocate on the Go
// heap for each byte that is moved.
func BenchmarkUploads(b *testing.B) {
	const callers, bytesPerTurn = 4, 64 << 20
	cfg := actors.Config{JSONTypes: map[string]any{"reserve": reserve{}, "upload": upload{}, "written": written{}}}
	sink := &uploadSink{reserved: make(map[string]*actors.Buffer)}
	server, client := startNode(cfg, service{"sink", sink.Receive}), startNode(cfg)
	defer server.stop()
	defer client.stop()
	u := uploader{b.Context(), client.Node, server.pid("sink")}
	ways := map[string]func([]byte) error{"bytes": u.carry, "lend": u.lend, "commit": u.commit}

	for _, size := range []int{64 << 10, 1 << 20, 16 << 20} {
		b.Run(fmt.Sprint(size>>10, "KiB"), func(b *testing.B) {
			values := make([]byte, callers*size)
			_, _ = rand.Read(values)
			seconds, heap := make(map[string]float64), make(map[string]float64)
			for b.Loop() {
				for name, send := range ways {
					began, before := time.Now(), heapAllocated()
					var all sync.WaitGroup
					for i := range callers {
						all.Go(func() {
							for range bytesPerTurn / len(values) {
								assert.NoError(b, send(values[i*size:][:size]))
							}
						})
					}
					all.Wait()
					seconds[name] += time.Since(began).Seconds()
					heap[name] += heapAllocated() - before
				}
			}
			moved := float64(b.N) * bytesPerTurn
			for name := range ways {
				b.ReportMetric(moved/1e6/seconds[name], name+"-MB/s")
				b.ReportMetric(heap[name]/moved, name+"-heap")
			}
		})
	}
}

func heapAllocated() float64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.TotalAlloc)
}

type uploader struct {
	ctx  context.Context
	node *actors.Node
	sink *actor.PID
}

func (u uploader) carry(value []byte) error {
	_, err := u.node.Ask(u.ctx, u.sink, value)
	return err
}

func (u uploader) lend(value []byte) error {
	region, err := u.node.Register(value, rma.RemoteRead)
	if err != nil {
		return err
	}
	_, err = u.node.Ask(u.ctx, u.sink, u.node.Ref(region))
	return errors.Join(err, region.Revoke())
}

func (u uploader) commit(value []byte) error {
	to, err := actors.Ask[upload](u.ctx, u.node, u.sink, reserve{len(value)})
	if err != nil {
		return err
	}
	if err := u.node.Put(u.ctx, to.Ref, 0, value); err != nil {
		return err
	}
	_, err = u.node.Ask(u.ctx, u.sink, written{to.ID})
	return err
}

// uploadSink takes values in each way, and discards them.
type uploadSink struct {
	pool     *actors.Pool
	reserved map[string]*actors.Buffer
}

func (s *uploadSink) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *actor.Started:
		s.pool = must(actors.NodeOf(c).NewPool(actors.PoolConfig{Limit: 256 << 20}))
	case []byte:
		c.Respond(nil)
	case rma.Ref:
		actors.Await(c, func(ctx context.Context) (struct{}, error) {
			buf := must(s.pool.Lease(ctx, m.Len(), rma.RemoteRead))
			err := buf.GetFrom(ctx, m, 0)
			return struct{}{}, errors.Join(err, buf.Release())
		}, func(_ struct{}, err error) { c.Respond(err) })
	case reserve:
		id := rand.Text()
		s.reserved[id] = must(s.pool.TryLease(m.Size, rma.RemoteWrite, actors.ExpiresAfter(time.Minute)))
		c.Respond(upload{id, s.reserved[id].Ref()})
	case written:
		err := s.reserved[m.ID].Release()
		delete(s.reserved, m.ID)
		c.Respond(err)
	}
}
