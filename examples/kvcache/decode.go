package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

const (
	cacheBlocks = 4 * maxBlocks
	maxAttempts = 20 // to get a request prefilled
	retryPause  = 100 * time.Millisecond
)

// errPrefill marks a failure that another prefill worker may not have.
var errPrefill = errors.New("prefill has failed")

// decoder owns the cache. It leases blocks for each prompt, has a prefill worker fill them, and generates the answer.
type decoder struct {
	prefillers []string // their addresses
	node       *actors.Node
	pool       *actors.Pool
	// Only the actor uses these. waiting has a channel for each prefill in progress, which its notification closes.
	lastID  uint64
	waiting map[uint64]chan struct{}

	answered, abandoned, retried atomic.Int64
}

// request is a prompt that has its blocks.
type request struct {
	prompt
	blocks   []*actors.Buffer
	attempts int
}

// setUp runs before any client's call is delivered, even one that has been waiting for this process to start.
func (d *decoder) setUp(node *actors.Node) (err error) {
	d.node = node
	d.waiting = make(map[uint64]chan struct{})
	d.pool, err = node.NewPool(actors.PoolConfig{Limit: cacheBlocks * blockSize})
	if err != nil {
		return err
	}
	_, err = node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(d.receive), "decode")
	return err
}

func (d *decoder) report() string {
	return fmt.Sprintf("answered=%d abandoned=%d retried=%d leases=%d",
		d.answered.Load(), d.abandoned.Load(), d.retried.Load(), d.pool.Stats().Buffers)
}

func (d *decoder) receive(c actor.Context) {
	switch m := c.Message().(type) {
	case prompt:
		r := &request{prompt: m}
		if err := d.lease(c.Self(), r); err != nil {
			d.finish(c, r, err)
			return
		}
		d.attempt(actors.Cancelable(c), r) // its Awaits end when the client cancels or crashes
	case filled:
		if arrived, ok := d.waiting[m.ID]; ok { // otherwise that attempt has been given up
			close(arrived)
			delete(d.waiting, m.ID)
		}
	}
}

// lease takes the request's blocks from wherever the pool has room. It does not wait, so a full cache turns clients away at once.
func (d *decoder) lease(owner *actor.PID, r *request) error {
	if !r.valid() {
		return errLength
	}
	for range r.Blocks {
		block, err := d.pool.TryLease(blockSize, rma.RemoteWrite, actors.OwnedBy(owner))
		if errors.Is(err, rma.ErrLimit) {
			return errBusy
		}
		if err != nil {
			return err
		}
		r.blocks = append(r.blocks, block)
	}
	return nil
}

// attempt serves a request with the next prefill worker. Each attempt has its own Ref, so a worker that was given up cannot write late.
func (d *decoder) attempt(c actor.Context, r *request) {
	ref, revoke, err := d.pool.Join(r.blocks, rma.RemoteWrite)
	if err != nil {
		d.finish(c, r, err)
		return
	}
	d.lastID++
	job := prefill{Prompt: r.prompt, Blocks: ref, Decoder: c.Self(), ID: d.lastID}
	worker := d.prefillers[(r.Seed+uint64(r.attempts))%uint64(len(d.prefillers))]
	arrived := make(chan struct{})
	d.waiting[job.ID] = arrived
	r.attempts++

	actors.Await(c, func(ctx context.Context) (answer, error) {
		err := errors.Join(d.fill(ctx, worker, job, arrived), revoke())
		if err == nil {
			return generate(ctx, r.blocks)
		}
		if cause := sleep(ctx, retryPause); cause != nil {
			return answer{}, cause
		}
		return answer{}, fmt.Errorf("%w: %w", errPrefill, err)
	}, func(a answer, err error) {
		delete(d.waiting, job.ID)
		switch {
		case err == nil:
			d.answered.Add(1)
			d.finish(c, r, a)
		case errors.Is(err, errPrefill) && r.attempts < maxAttempts:
			d.retried.Add(1)
			d.attempt(c, r)
		case errors.Is(err, errPrefill):
			d.finish(c, r, err)
		default: // the client has canceled, crashed or timed out, and nobody would read a reply
			d.abandoned.Add(1)
			d.finish(c, r, nil)
		}
	})
}

// fill calls a prefill worker, and returns as soon as its data has arrived. That is a round trip before its reply. A cancel of ctx reaches
// the worker, and stops its put.
func (d *decoder) fill(ctx context.Context, worker string, job prefill, arrived <-chan struct{}) error {
	failed := make(chan error, 1)
	go func() {
		if _, err := d.node.Ask(actors.FailFast(ctx), actor.NewPID(worker, "prefill"), job); err != nil {
			failed <- err
		}
	}()
	select {
	case <-arrived:
		return nil
	case err := <-failed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// finish returns the request's blocks to the pool, and sends the reply unless that is nil.
func (d *decoder) finish(c actor.Context, r *request, reply any) {
	for _, block := range r.blocks {
		if err := block.Release(); err != nil { // only if an RDMA device has failed
			log.Print(err)
		}
	}
	if reply != nil {
		c.Respond(reply)
	}
}

// generate stands for decoding, which reads the whole cache.
func generate(ctx context.Context, blocks []*actors.Buffer) (a answer, err error) {
	for _, block := range blocks {
		err := block.Use(func(memory []byte) error {
			a.Checksum = crc32.Update(a.Checksum, crc32.IEEETable, memory)
			return sleep(ctx, decodeTime)
		})
		if err != nil {
			return answer{}, err
		}
	}
	return a, nil
}
