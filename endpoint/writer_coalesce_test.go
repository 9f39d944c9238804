package endpoint

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

// Concurrent puts share messages to the transport, and so writes, however their callers wait.
func TestConcurrentPutsCoalesce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the OS cannot starve the callers while the writer runs
	var messages atomic.Int64
	bd := newBed(t, "tcp", bedSpec{both: func(cfg *Config) {
		cfg.Health = patientHealth
		cfg.TransportProps = spy(func(m any) {
			if _, ok := m.(*rail.Put); ok {
				messages.Add(1)
			}
		})
	}})
	const callers, each = 64, 20
	e, key, data := bd.ab, bd.b.register(t, callers, rma.RemoteWrite).Key(), []byte{1}
	for style, put := range map[string]func(at uint64) error{
		"Put":  func(at uint64) error { return e.Put(t.Context(), key, at, data) },
		"Wait": func(at uint64) error { return e.StartPut(key, at, data).Wait(t.Context()) },
		"Done": func(at uint64) error {
			op := e.StartPut(key, at, data)
			<-op.Done()
			return op.Err()
		},
		"message": func(at uint64) error {
			done, err := e.root.RequestFuture(e.PID(), &rma.Put{ID: at, Key: key, Offset: at, Data: data}, patience).Result()
			if err != nil {
				return err
			}
			return done.(*rma.Done).Err
		},
	} {
		messages.Store(0)
		var all sync.WaitGroup
		for at := range uint64(callers) {
			all.Go(func() {
				for range each {
					assert.NoError(t, put(at))
				}
			})
		}
		all.Wait()
		t.Logf("%s: %d puts in %d messages", style, callers*each, messages.Load())
		require.Less(t, messages.Load(), int64(callers*each/2), style)
	}
}
