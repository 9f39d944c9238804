package perf

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
)

// The source buffer is unmapped after the senders have returned, so a send that is still reading it would crash the process.
func TestAnInterruptedPingerFinishesItsSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := quietSystem()
		defer system.Shutdown()
		over, sent := make(chan struct{}), make(chan struct{})
		slow := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*Echo); ok {
				close(over)
				<-sent
			}
		}, actor.WithDispatcher(actor.NewSynchronizedDispatcher(1)))) // runs inside the send
		b := &bench{system: system, over: over}
		p := &pinger{bench: b, to: slow, message: &Echo{}, done: make(chan struct{})}
		var returned atomic.Bool
		go func() {
			p.run()
			returned.Store(true)
		}()
		synctest.Wait()
		assert.False(t, returned.Load(), "during the send")
		close(sent)
		synctest.Wait()
		assert.True(t, returned.Load(), "after the send")
	})
}
