package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// planes are the addresses of every node's two rails.
var planes = [2]string{"127.0.0.1", "127.0.0.2"}

var centerAddress = planes[0] + ":7400"

const (
	callSize = 200
	putSize  = 4 << 10
	deadline = 10 * time.Second
)

// operation is one request of a load.
type operation func(context.Context) error

// contender is one process's part of Railyard or gRPC.
type contender interface {
	// serve starts the center.
	serve() error
	// join starts a peer. It returns the peer's address, and its operation if the peers make the requests.
	join() (address string, _ operation, _ error)
	// toward returns the center's operation for a peer, if it makes the requests.
	toward(address string) operation
	// count adds what only the contender knows.
	count(*counts)
}

// player is a child process.
type player struct {
	setting
	work            time.Duration
	answers, errors atomic.Int64
	pace            atomic.Pointer[pace]
}

// pace is the mean time between the operations for one peer.
type pace struct {
	gap     time.Duration
	changed chan struct{}
}

// play carries out the coordinator's orders.
func play() error {
	live := make([]byte, 64<<20) // an application's own heap, the same for both contenders
	defer runtime.KeepAlive(live)
	p := new(player)
	p.pace.Store(&pace{time.Hour, make(chan struct{})})
	var c contender
	for orders, replies := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var o order
		var reply counts
		err := orders.Decode(&o)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && o.Start != nil {
			c, reply.Addresses, err = p.start(o)
		}
		if err != nil {
			return err
		}
		for _, address := range o.Targets {
			p.repeat(c.toward(address))
		}
		if o.Rate != 0 {
			close(p.pace.Swap(&pace{time.Duration(float64(time.Second) / o.Rate), make(chan struct{})}).changed)
		}
		reply.Answers, reply.Errors, reply.CPU = float64(p.answers.Load()), float64(p.errors.Load()), cpuSeconds()
		c.count(&reply)
		if err := replies.Encode(reply); err != nil {
			return err
		}
	}
}

func (p *player) start(o order) (c contender, addresses []string, _ error) {
	p.setting, p.work = *o.Start, o.Work
	switch toCenter := p.Load == "calls" || p.Load == "puts"; {
	case p.Contender == "rails" && (toCenter || p.Load == "publish" || p.Load == "fanout"):
		c = &rails{player: p}
	case p.Contender == "grpc" && toCenter:
		c = unary{p}
	default:
		return nil, nil, fmt.Errorf("there is no load %q for %q", p.Load, p.Contender)
	}
	if *role == "center" {
		return c, nil, c.serve()
	}
	addresses = make([]string, p.Peers)
	var joining errgroup.Group
	joining.SetLimit(4)
	for i := range addresses {
		joining.Go(func() error {
			address, op, err := c.join()
			addresses[i] = address
			p.repeat(op)
			return err
		})
	}
	return c, addresses, joining.Wait()
}

// repeat runs an operation at random times, unless it is nil. One that is due while another is open follows that.
func (p *player) repeat(op operation) {
	if op == nil {
		return
	}
	go func() {
		timer := time.NewTimer(0)
		for due := time.Now(); ; {
			pace := p.pace.Load()
			due = due.Add(rand.N(2 * pace.gap))
			timer.Reset(time.Until(due))
			select {
			case <-timer.C:
			case <-pace.changed:
				due = time.Now()
				continue
			}
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			p.record(op(ctx))
			cancel()
			if time.Since(due) > pace.gap { // it makes up for no more than that
				due = time.Now().Add(-pace.gap)
			}
		}
	}()
}

func (p *player) record(err error) {
	switch {
	case err != nil:
		p.errors.Add(1)
	case p.Load != "publish": // its subscribers count
		p.answers.Add(1)
	}
}

// compute takes the CPU time of one call.
func (p *player) compute() {
	for began := time.Now(); p.Load == "calls" && time.Since(began) < p.work; {
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail with these arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}
