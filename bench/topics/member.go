package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	publishers = 16
	liveHeap   = 256 << 20
	patience   = 2 * time.Minute
)

// order is what each process does. Subscriber s of topic t is in process (t+s) % members.
type order struct {
	Verb, Name   string
	Topics, Each int
	Count        int // the publications of each process
}

type result struct{ CPU, Delay time.Duration }

// broker is a contender's part in one process.
type broker struct {
	subscribe func(topic string, handle func(payload []byte)) error
	publish   func(topic string, payload []byte) error
}

// starts has the function that starts each contender.
var starts = map[string]func(addresses []string) (broker, error){"rails": startRails, "proto": startProto, "nats": startNATS}

// member is one process.
type member struct {
	broker
	handled atomic.Int64
	due     int64 // what handled is once all publications so far have arrived
	delays  chan time.Duration
}

func cpu() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// serve carries out orders until its input ends.
func serve(addresses []string) (err error) {
	if starts[*contender] == nil {
		return fmt.Errorf("unknown contender %q", *contender)
	}
	m := &member{delays: make(chan time.Duration, 1000)}
	if m.broker, err = starts[*contender](addresses); err != nil {
		return err
	}
	var heap runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&heap)
	// protoactor's queues alone would spare it most collections.
	defer runtime.KeepAlive(make([]byte, max(0, liveHeap-int64(heap.HeapAlloc))))
	runtime.GC()
	for in := json.NewDecoder(os.Stdin); ; {
		var o order
		if err := in.Decode(&o); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var r result
		before := cpu()
		switch o.Verb {
		case "subscribe":
			err = m.subscribeAll(o)
		case "publish":
			err = m.publishAll(o)
		case "delay":
			r.Delay, err = m.delay(o)
		}
		if r.CPU = cpu() - before; err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
			return err
		}
	}
}

func (o order) topic(t int) string { return fmt.Sprint(t*7919, "-", o.Name) }

// here returns how many subscribers of a topic are in this process.
func (o order) here(t int) int {
	return (o.Each + members - 1 - (*index+members-t%members)%members) / members
}

func (m *member) subscribeAll(o order) error {
	handle := func([]byte) { m.handled.Add(1) }
	if o.Name == "lone" {
		handle = func(payload []byte) { m.delays <- time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(payload)))) }
	}
	var all errgroup.Group
	all.SetLimit(publishers)
	for t := range o.Topics {
		for range o.here(t) {
			all.Go(func() error { return m.subscribe(o.topic(t), handle) })
		}
	}
	return all.Wait()
}

// publishAll returns once the subscribers here have handled the publications of all processes.
func (m *member) publishAll(o order) error {
	names := make([]string, o.Topics)
	for t := range names {
		names[t] = o.topic(t)
	}
	var all errgroup.Group
	var next atomic.Int64
	for range publishers {
		all.Go(func() (err error) {
			payload := make([]byte, 200)
			for n := int(next.Add(1)); n <= o.Count && err == nil; n = int(next.Add(1)) {
				err = m.publish(names[(n*members+*index)%o.Topics], payload)
			}
			return err
		})
	}
	for n := members; n < (o.Count+1)*members; n++ {
		m.due += int64(o.here(n % o.Topics))
	}
	if err := all.Wait(); err != nil {
		return err
	}
	for limit := time.Now().Add(patience); m.handled.Load() < m.due; time.Sleep(time.Millisecond) {
		if time.Now().After(limit) {
			return fmt.Errorf("%d deliveries are missing", m.due-m.handled.Load())
		}
	}
	return nil
}

// delay publishes in the second process, and returns the median in the first, which has the subscriber.
func (m *member) delay(o order) (time.Duration, error) {
	var delays []time.Duration
	for range o.Count {
		switch *index {
		case 0:
			select {
			case d := <-m.delays:
				delays = append(delays, d)
			case <-time.After(patience):
				return 0, errors.New("a publication is missing")
			}
		case 1:
			time.Sleep(3 * time.Millisecond)
			payload := make([]byte, 200)
			binary.BigEndian.PutUint64(payload, uint64(time.Now().UnixNano()))
			if err := m.publish(o.topic(0), payload); err != nil {
				return 0, err
			}
		}
	}
	if slices.Sort(delays); delays == nil {
		return 0, nil
	}
	return delays[len(delays)/2], nil
}
