package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
)

// This file: the node of another process, and its actors. Orders are texts, loads are plain bytes that begin with a number.

const (
	// nodeWord is the argument that makes this program a node; readyWord begins the line by which that says where it is.
	nodeWord  = "node"
	readyWord = "ready "
)

// serve is a node until its input ends.
func serve(args []string, in io.Reader, out io.Writer) error {
	if len(args) != 2 {
		return fmt.Errorf("%w: a node wants an address and a folder, and has %q", errUsage, args)
	}
	h, err := start(args[0], args[1])
	if err != nil {
		return err
	}
	w := &worker{host: h, stop: make(chan struct{})}
	if err := w.spawn(); err != nil {
		return errors.Join(err, h.end())
	}
	fmt.Fprintln(out, readyWord+h.node.Address())
	_, _ = io.Copy(io.Discard, in)
	close(w.stop)
	w.jobs.Wait()
	return h.end()
}

// worker is what the actors of a node have in common.
type worker struct {
	host
	jobs sync.WaitGroup
	stop chan struct{}
	// inOrder counts the numbered messages at "slow" that came in their turn; got those at "sink"; lost those that became dead letters.
	inOrder, got, lost atomic.Uint64
}

// spawn starts the actors.
func (w *worker) spawn() error {
	w.system.EventStream.Subscribe(func(event any) {
		if _, ok := event.(*actors.MessageUndelivered); ok {
			w.lost.Add(1)
		}
	})
	all := map[string]actor.ReceiveFunc{
		"echo": echo, "slow": w.slow, "sink": w.sink, "meter": w.meter,
		"flood": w.order(w.flood), "pour": w.order(w.pour), "heap": w.order(func(string) string { return fmt.Sprint(liveHeap()) }),
	}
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

// silent is the name of an actor that only is there.
func silent(i int) string { return fmt.Sprint("silent", i) }

func echo(ctx actor.Context) {
	if m, ok := ctx.Message().(proto.Message); ok && ctx.Sender() != nil {
		ctx.Respond(m)
	}
}

// slow takes a millisecond for each message, and tells how many have come in order when it is asked.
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
		w.got.Add(1)
	}
}

// meter tells at once what has come to the sink.
func (w *worker) meter(ctx actor.Context) {
	if _, ok := ctx.Message().(*wrapperspb.BoolValue); ok {
		ctx.Respond(wrapperspb.UInt64(w.got.Load()))
	}
}

// order makes an actor that has each order carried out by a goroutine, whose answer goes to whoever gave it.
func (w *worker) order(job func(order string) (answer string)) actor.ReceiveFunc {
	return func(ctx actor.Context) {
		m, ok := ctx.Message().(*wrapperspb.StringValue)
		if !ok {
			return
		}
		sender, root := ctx.Sender(), w.system.Root
		w.jobs.Go(func() {
			if answer := job(m.GetValue()); sender != nil {
				root.Send(sender, wrapperspb.String(answer))
			}
		})
	}
}

// flood sends messages as fast as they go, by a plain Send, to the slow actor at an address: "ADDRESS COUNT SIZE". Meanwhile it asks the
// echo there again and again. Its answer is how many messages came in order, how many were lost on this side, how often it asked, and
// the wait that one answer in a hundred exceeded, in nanoseconds.
func (w *worker) flood(order string) string {
	var address string
	var count, size int
	if _, err := fmt.Sscan(order, &address, &count, &size); err != nil {
		return "flood: " + err.Error()
	}
	to, over := actor.NewPID(address, "slow"), make(chan struct{})
	go func() {
		defer close(over)
		for i := range count {
			w.system.Root.Send(to, numbered(i, size))
		}
	}()
	waits, err := w.waits(actor.NewPID(address, "echo"), over)
	<-over
	if err != nil {
		return "flood: " + err.Error()
	}
	inOrder, err := w.ask(context.Background(), to, wrapperspb.Bool(true)) // its turn comes after all of them
	n, ok := inOrder.(*wrapperspb.UInt64Value)
	if err != nil || !ok {
		return fmt.Sprintf("flood: the slow actor answers %v, %v", inOrder, err)
	}
	return fmt.Sprint(n.GetValue(), w.lost.Load(), len(waits), int64(percentile99(waits)))
}

func numbered(i, size int) []byte {
	m := make([]byte, size)
	binary.BigEndian.PutUint64(m, uint64(i))
	return m
}

// pour sends messages as fast as they go to the sink at an address until the node ends: "ADDRESS SIZE".
func (w *worker) pour(order string) string {
	var address string
	var size int
	if _, err := fmt.Sscan(order, &address, &size); err != nil {
		return "pour: " + err.Error()
	}
	to := actor.NewPID(address, "sink")
	m := numbered(0, size)
	for {
		select {
		case <-w.stop:
			return "poured"
		default:
			w.system.Root.Send(to, m)
		}
	}
}

// waits asks an echo again a millisecond after each answer until it is over, and gives how long each answer took.
func (h host) waits(echo *actor.PID, over <-chan struct{}) (all []time.Duration, err error) {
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

// percentile99 is the wait that one in a hundred exceeds.
func percentile99(waits []time.Duration) time.Duration {
	slices.Sort(waits)
	return waits[len(waits)*99/100]
}
