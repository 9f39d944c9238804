package world

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"

	"railyard/test/releases/internal/program"
)

func name(target, index int) string { return fmt.Sprintf("target%d-%d", target, index) }

// serve starts a target's actors and its listener.
func (w *world) serve(s *site, target int) {
	t := &w.Targets[target]
	props := actor.PropsFromFunc(func(c actor.Context) { w.receive(c, t) })
	if t.Behavior == program.Routed || t.Behavior == program.Pooled {
		var first atomic.Pointer[actor.PID]
		props = router.NewRoundRobinPool(4, actor.WithFunc(func(c actor.Context) {
			first.CompareAndSwap(nil, c.Self())
			if t.Behavior == program.Routed && first.Load() == c.Self() && w.recordOf(c.Message()) != nil {
				<-w.released
			}
			w.receive(c, t)
		}))
	}
	for i := range t.Actors {
		must(s.root.SpawnNamed(props, name(target, i)))
	}
	listener := must(s.Listen(name(target, 0)))
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go w.read(conn, t)
		}
	}()
}

func (w *world) receive(c actor.Context, t *program.Target) {
	r := w.recordOf(c.Message())
	if r == nil {
		return
	}
	w.reachActor(r)
	f := &w.Flows[r.flow]
	w.work(t, f.Size)
	next := actor.NewPID(address(w.Targets[t.Next].Node, 0), name(t.Next, 0))
	switch t.Behavior {
	case program.Forwards:
		c.Forward(next)
		return
	case program.Defers:
		caller, root := c.Sender(), c.ActorSystem().Root
		time.AfterFunc(t.Delay, func() { root.Send(caller, w.payload(r, f.Reply)) })
		return
	case program.Calls:
		if err := c.RequestFuture(next, c.Message(), program.Patience).Wait(); err != nil {
			w.finish(r, err)
			return
		}
	default:
	}
	if c.Sender() != nil {
		c.Respond(w.payload(r, f.Reply))
	}
	if first := &w.Targets[f.To]; !f.Op.Replied() && (t == first || first.Behavior == program.Forwards) {
		w.finish(r, nil)
	}
}

// work takes as long as a target does for a message.
func (w *world) work(t *program.Target, size int) {
	switch t.Behavior {
	case program.Slow:
		w.pause(t.Service(size))
	case program.Stalls:
		w.pause(t.Delay - w.now())
	case program.Stuck:
		<-w.released
	case program.Waits:
		<-w.ended[t.Until]
	default:
	}
}

func (w *world) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.released:
	}
}

// read takes the messages of a stream, each of which begins with its id.
func (w *world) read(conn net.Conn, t *program.Target) {
	buf := make([]byte, 4)
	for {
		if _, err := io.ReadFull(conn, buf[:4]); err != nil {
			return
		}
		r := w.recordOf(buf)
		size := w.Flows[r.flow].Size
		if len(buf) == 4 {
			buf = make([]byte, min(size, 32*program.KiB))
		}
		for left := size - 4; left > 0; {
			n, err := conn.Read(buf[:min(left, len(buf))])
			if left -= n; err != nil {
				w.finish(r, err)
				return
			}
		}
		w.work(t, size)
		w.finish(r, nil)
	}
}
