package world

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/releases/internal/program"
)

// sender runs one flow.
type sender struct {
	*program.Flow
	w       *world
	site    *site
	address string // of the target's node
	sent    int
	pending sync.WaitGroup // the requests and puts of a round

	self   *actor.PID // gets the answers to AskAsync
	key    []byte
	stream net.Conn
}

func (w *world) send(flow int) {
	defer close(w.ended[flow])
	f := &w.Flows[flow]
	s := &sender{Flow: f, w: w, site: w.sites[f.From], address: address(w.Targets[f.To].Node, 0)}
	if f.Connected {
		go s.site.Connect(context.Background(), s.address) //nolint:errcheck // the flow fails too
	}
	time.Sleep(f.Start)
	began := w.now()
	if err := s.open(); err != nil {
		w.finish(w.add(flow, 0, began), err)
		return
	}
	for round := 0; round < f.Rounds && (!f.Flood || w.now() < program.Horizon); round++ {
		if round > 0 {
			time.Sleep(f.Gap)
			began = w.now()
		}
		for range f.Burst {
			s.offer(w.add(flow, round, began))
		}
		if f.Op.Awaits() {
			s.pending.Wait()
		}
	}
	s.pending.Wait()
}

func (s *sender) open() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), program.Patience)
	defer cancel()
	switch s.Op {
	case program.Try, program.Async:
		s.self = s.site.root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
		err = s.site.Connect(ctx, s.address)
	case program.Put, program.Flush, program.Fence:
		s.key, err = s.w.sites[s.w.Targets[s.To].Node].Expose(make([]byte, s.Size))
	case program.Stream:
		s.stream, err = s.site.Dial(ctx, s.address, name(s.To, 0))
	default:
	}
	return err
}

// offer sends one message. It waits for as long as the call does, but not for the result of a request or put.
func (s *sender) offer(r *record) {
	w, payload, index := s.w, s.w.payload(r, s.Size), s.Actor
	if s.sent++; index == program.Spread {
		index = s.sent % w.Targets[s.To].Actors
	}
	to, message := actor.NewPID(s.address, name(s.To, index)), any(&note{payload})
	if s.Raw {
		message = payload
	}
	var err error
	switch s.Op {
	case program.Post:
		s.site.root.Send(to, message)
	case program.Send:
		err = s.sendWithin(to, message)
	case program.Try:
		err = s.site.Send(Expired(), to, message)
	case program.Async:
		err = s.site.AskAsync(to, message, s.self)
	case program.Request:
		future := s.site.root.RequestFuture(to, message, program.Patience)
		s.pending.Go(func() { w.finish(r, future.Wait()) })
	case program.Future:
		future := s.site.root.RequestFuture(to, message, program.CallPatience)
		s.pending.Go(func() { w.finish(r, future.Wait()) })
	case program.Call:
		s.pending.Go(func() { w.finish(r, s.site.Call(to, message)) })
	case program.Spawned:
		s.pending.Go(func() { w.finish(r, s.requestFromNewActor(to, message)) })
	case program.Stream:
		_, err = s.stream.Write(payload)
	case program.Put, program.Flush, program.Fence:
		s.pending.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), program.Patience)
			defer cancel()
			w.finish(r, s.site.Put(ctx, s.address, s.key, payload, s.Op))
		})
	}
	if err != nil {
		w.finish(r, err)
	}
	w.returned(r)
}

func (s *sender) requestFromNewActor(to *actor.PID, message any) error {
	replied := make(chan struct{})
	s.site.root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			c.Request(to, message)
		case []byte:
			c.Stop(c.Self())
			close(replied)
		}
	}))
	select {
	case <-replied:
		return nil
	case <-time.After(program.Patience):
		return actor.ErrTimeout
	}
}

func (s *sender) sendWithin(to *actor.PID, message any) error {
	wait := program.Patience
	if s.Flood {
		wait = program.Horizon - s.w.now()
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	err := s.site.Send(ctx, to, message)
	if err != nil && s.Flood && ctx.Err() != nil {
		return errHorizon
	}
	return err
}
