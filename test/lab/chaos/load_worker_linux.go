package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/test/internal/nodeproc"
)

// The commands of a child's node.
const (
	// floodCommand sends Count messages at full speed to the slow actor at Address, and meanwhile measures the echo actor there.
	floodCommand nodeproc.Command[traffic, floodReport] = "flood"
	// streamCommand starts sending messages at full speed to the sink at Address, until the node stops.
	streamCommand nodeproc.Command[traffic, nodeproc.None] = "stream"
	// receivedCommand returns the number of messages that the sink has received.
	receivedCommand nodeproc.Command[nodeproc.None, uint64] = "received"
)

// workerConfig holds the arguments of start.
type workerConfig struct {
	Address, Folder string
}

type traffic struct {
	Address     string
	Count, Size int
}

type floodReport struct {
	InOrder, Lost, Requests int
	P99                     time.Duration // of the requests
}

// worker is the state of a child's node.
type worker struct {
	host
	streams sync.WaitGroup
	stop    chan struct{}
	// inOrder counts the messages that reached the slow actor in order, received those at the sink, and lost the undelivered ones.
	inOrder, received, lost atomic.Uint64
}

// startWorker runs in the child.
func startWorker(s *nodeproc.Server, c workerConfig) (string, error) {
	h, err := start(c.Address, c.Folder)
	if err != nil {
		return "", err
	}
	w := &worker{host: h, stop: make(chan struct{})}
	floodCommand.Handle(s, w.flood)
	streamCommand.Handle(s, func(t traffic) (nodeproc.None, error) {
		w.streams.Go(func() { w.stream(t) })
		return nodeproc.None{}, nil
	})
	receivedCommand.Handle(s, func(nodeproc.None) (uint64, error) { return w.received.Load(), nil })
	s.OnStop = func() error {
		close(w.stop)
		w.streams.Wait()
		return h.shutdown(patience)
	}
	return h.node.Address(), w.spawn()
}

// spawn starts the actors.
func (w *worker) spawn() error {
	w.system.EventStream.Subscribe(func(event any) {
		if _, ok := event.(*actors.MessageUndelivered); ok {
			w.lost.Add(1)
		}
	})
	all := map[string]actor.ReceiveFunc{"echo": echo, "slow": w.slow, "sink": w.sink}
	for i := range usual.actors {
		all[silent(i)] = func(actor.Context) {}
	}
	for name, receive := range all {
		if _, err := w.system.Root.SpawnNamed(actor.PropsFromFunc(receive), name); err != nil {
			return fmt.Errorf("actor %s: %w", name, err)
		}
	}
	return nil
}

// silent returns the name of an actor that exists only to be watched.
func silent(i int) string { return fmt.Sprint("silent", i) }

func echo(ctx actor.Context) {
	if m, ok := ctx.Message().(proto.Message); ok && ctx.Sender() != nil {
		ctx.Respond(m)
	}
}

// slow takes a millisecond for each message, and on request replies with the number that arrived in order.
func (w *worker) slow(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case []byte:
		if binary.BigEndian.Uint64(m) == w.inOrder.Load() {
			w.inOrder.Add(1)
		}
		time.Sleep(time.Millisecond)
	case *wrapperspb.BoolValue:
		ctx.Respond(wrapperspb.UInt64(w.inOrder.Load()))
	}
}

func (w *worker) sink(ctx actor.Context) {
	if _, ok := ctx.Message().([]byte); ok {
		w.received.Add(1)
	}
}

func (w *worker) flood(t traffic) (floodReport, error) {
	to, sent := actor.NewPID(t.Address, "slow"), make(chan struct{})
	go func() {
		defer close(sent)
		for i := range t.Count {
			w.system.Root.Send(to, numbered(i, t.Size))
		}
	}()
	latencies, err := w.latencies(actor.NewPID(t.Address, "echo"), sent)
	<-sent
	if err != nil {
		return floodReport{}, err
	}
	reply, err := w.ask(context.Background(), to, wrapperspb.Bool(true)) // it is processed after all of the messages
	if err != nil {
		return floodReport{}, err
	}
	return floodReport{int(reply.(*wrapperspb.UInt64Value).GetValue()), int(w.lost.Load()), len(latencies), percentile99(latencies)}, nil
}

func numbered(i, size int) []byte {
	m := make([]byte, size)
	binary.BigEndian.PutUint64(m, uint64(i))
	return m
}

func (w *worker) stream(t traffic) {
	to, m := actor.NewPID(t.Address, "sink"), numbered(0, t.Size)
	for {
		select {
		case <-w.stop:
			return
		default:
			w.system.Root.Send(to, m)
		}
	}
}

// latencies sends a request to an echo actor a millisecond after each reply, until over is closed. It returns the round-trip times.
func (h host) latencies(echo *actor.PID, over <-chan struct{}) (all []time.Duration, err error) {
	for {
		asked := time.Now()
		if err := h.system.Root.RequestFuture(echo, wrapperspb.String("meanwhile"), patience).Wait(); err != nil {
			return nil, fmt.Errorf("asking %s: %w", echo, err)
		}
		all = append(all, time.Since(asked))
		select {
		case <-over:
			return all, nil
		case <-time.After(time.Millisecond):
		}
	}
}

func percentile99(waits []time.Duration) time.Duration {
	slices.Sort(waits)
	return waits[len(waits)*99/100]
}
