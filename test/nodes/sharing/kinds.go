package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/rma"
)

// transfer moves one payload, and returns when its receiver has it.
type transfer func() error

// kind is a way to move payloads.
type kind struct {
	name       string
	open       func(s *site, size int) transfer
	background bool
	continuous bool // transfers to different receivers share the rails, like TCP connections
	pulled     bool // it begins when a request has reached the source
	backlog    bool // it is many messages of the foreground's size
	computes   bool // its receiver's CPU limits it, and not the rails
}

var (
	commonKinds = []kind{
		{name: "put", open: func(s *site, size int) transfer { return openPut(s, size) }},
		{name: "get", pulled: true, open: func(s *site, size int) transfer { return openGet(s, size) }},
		{name: "message", open: func(s *site, size int) transfer { return openMessage(s, zeros[:size]) }},
		{name: "stream", open: openStream, continuous: true},
	}
	foregroundKinds = append([]kind{{name: "call", open: openCall}, {name: "reply", pulled: true, open: openReply}}, commonKinds...)
	bulkKinds       = append([]kind{
		{name: "background put", background: true, open: func(s *site, size int) transfer { return openPut(s, size, rma.Background()) }},
		{name: "background get", background: true, open: func(s *site, size int) transfer { return openGet(s, size, rma.Background()) }},
		{name: "backlog", backlog: true, open: func(s *site, size int) transfer { return openMessage(s, zeros[:size]) }},
		{name: "slow decoding", computes: true, open: func(s *site, _ int) transfer { return openMessage(s, document(zeros[:64<<10])) }},
	}, commonKinds...)

	// All payloads come from zeros.
	zeros = make([]byte, bulkSize)
)

func openPut(s *site, size int, options ...rma.Option) transfer {
	return withOwnDestinations(size, func(destination []byte) transfer {
		region, err := s.target.Register(destination, rma.RemoteWrite)
		if err != nil {
			return func() error { return err }
		}
		return func() error { return s.source.Put(s.ctx, s.target.Ref(region), 0, zeros[:size], options...) }
	})
}

func openGet(s *site, size int, options ...rma.Option) transfer {
	region, err := s.source.Register(zeros[:size], rma.RemoteRead)
	require.NoError(s.t, err)
	return withOwnDestinations(size, func(destination []byte) transfer {
		return func() error { return s.target.Get(s.ctx, s.source.Ref(region), 0, destination, options...) }
	})
}

// withOwnDestinations returns a transfer whose concurrent calls write to different memory. Otherwise the rails' readers would race.
func withOwnDestinations(size int, open func(destination []byte) transfer) transfer {
	var mu sync.Mutex
	var idle []transfer
	take := func() transfer {
		mu.Lock()
		defer mu.Unlock()
		if len(idle) == 0 {
			return open(make([]byte, size))
		}
		once := idle[0]
		idle = idle[1:]
		return once
	}
	return func() error {
		once := take()
		err := once()
		mu.Lock()
		defer mu.Unlock()
		idle = append(idle, once)
		return err
	}
}

func spawn(node *actorstest.Node, receive func(actor.Context)) *actor.PID {
	return node.PID(node.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case []byte, document:
			receive(c)
		}
	})).Id)
}

func openCall(s *site, size int) transfer  { return asking(s, s.source, s.target, size, 1) }
func openReply(s *site, size int) transfer { return asking(s, s.target, s.source, 1, size) }

func asking(s *site, client, server *actorstest.Node, request, reply int) transfer {
	to := spawn(server, func(c actor.Context) { c.Respond(zeros[:reply]) })
	return func() error {
		_, err := client.Ask(s.ctx, to, zeros[:request])
		return err
	}
}

// confirmed returns a transfer that sends, and then waits for a call of arrived.
func confirmed(s *site, send func() error) (once transfer, arrived func()) {
	arrivals := make(chan struct{}, maxDepth)
	once = func() error {
		if err := send(); err != nil {
			return err
		}
		select {
		case <-arrivals:
		case <-s.ctx.Done():
		}
		return s.ctx.Err()
	}
	return once, func() { arrivals <- struct{}{} }
}

func openMessage(s *site, message any) transfer {
	var to *actor.PID
	once, arrived := confirmed(s, func() error { return s.source.Send(s.ctx, to, message) })
	to = spawn(s.target, func(actor.Context) { arrived() })
	return once
}

// openActor returns a function that sends a message of any size to one actor, and waits for its answer.
func openActor(s *site) func(size int) error {
	to := spawn(s.target, func(c actor.Context) { c.Respond(zeros[:1]) })
	return func(size int) error {
		_, err := s.source.Ask(s.ctx, to, zeros[:size])
		return err
	}
}

func openStream(s *site, size int) transfer {
	s.streams++
	service := fmt.Sprint("stream", s.streams)
	listener, err := s.target.Listen(service)
	require.NoError(s.t, err)
	near, err := s.source.Dial(s.ctx, s.target.Address(), service)
	require.NoError(s.t, err)
	far, err := listener.Accept()
	require.NoError(s.t, err)
	context.AfterFunc(s.ctx, func() {
		_ = far.Close()
		_ = near.Close()
	})
	writing := make(chan struct{}, 1) // waiting for the stream's own mutex would stop virtual time
	once, arrived := confirmed(s, func() error {
		writing <- struct{}{}
		defer func() { <-writing }()
		_, err := near.Write(zeros[:size])
		return err
	})
	destination := make([]byte, size)
	s.repeat(func() error {
		defer arrived()
		_, err := io.ReadFull(far, destination)
		return err
	}, 1)
	return once
}

// document is a message that takes 100 ms to decode.
type document []byte

type slowCodec struct{ stopped <-chan struct{} }

func (slowCodec) Name() string                 { return "slow" }
func (slowCodec) Encode(m any) ([]byte, error) { return m.(document), nil }

func (slowCodec) TypeName(m any) string {
	if _, ok := m.(document); ok {
		return "document"
	}
	return ""
}

func (c slowCodec) Decode(string, []byte) (any, error) {
	select {
	case <-time.After(100 * time.Millisecond):
	case <-c.stopped:
	}
	return document{}, nil
}
