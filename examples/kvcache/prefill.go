package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

// prefiller computes the caches of prompts, and puts them into the blocks of decode workers.
type prefiller struct {
	node *actors.Node
	// stopped counts the jobs that ended early, and unknown those of them whose put may still land.
	filled, stopped, unknown atomic.Int64
}

func (p *prefiller) setUp(node *actors.Node) error {
	p.node = node
	_, err := node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(p.receive), "prefill")
	return err
}

func (p *prefiller) report() string {
	return fmt.Sprintf("filled=%d stopped=%d unknown=%d", p.filled.Load(), p.stopped.Load(), p.unknown.Load())
}

func (p *prefiller) receive(c actor.Context) {
	job, ok := c.Message().(prefill)
	if !ok {
		return
	}
	if !job.Prompt.valid() {
		c.Respond(errLength)
		return
	}
	actors.Await(actors.Cancelable(c), func(ctx context.Context) (wanted bool, err error) {
		err = p.fill(ctx, job)
		return ctx.Err() == nil, err
	}, func(wanted bool, err error) {
		if err == nil {
			p.filled.Add(1)
		} else {
			p.stopped.Add(1)
		}
		if errors.Is(err, rma.ErrOutcomeUnknown) { // it does no harm, because the decode worker revokes the Ref before it reuses the blocks
			p.unknown.Add(1)
			log.Print(err)
		}
		if wanted {
			c.Respond(err)
		}
	})
}

// fill writes all blocks in one operation, wherever they lie in the decode worker's pool.
func (p *prefiller) fill(ctx context.Context, job prefill) error {
	pieces := make([]rma.Piece, job.Prompt.Blocks)
	for i := range pieces {
		if err := sleep(ctx, prefillTime); err != nil {
			return err
		}
		pieces[i] = rma.Piece{Offset: uint64(i * blockSize), Data: job.Prompt.block(i)}
	}
	return p.node.PutV(ctx, job.Blocks, pieces, rma.Notify(job.Decoder, filled{job.ID}))
}
