package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

const users = 6 // of one client; together they sometimes fill the cache

// client sends random prompts, cancels every fifth, and checks each answer.
type client struct {
	decoder string // its address
	node    *actors.Node

	right, wrong, canceled, busy, failed atomic.Int64
}

func (c *client) setUp(node *actors.Node) error {
	c.node = node
	return nil
}

func (c *client) report() string {
	return fmt.Sprintf("right=%d wrong=%d canceled=%d busy=%d failed=%d",
		c.right.Load(), c.wrong.Load(), c.canceled.Load(), c.busy.Load(), c.failed.Load())
}

// run returns when running has ended.
func (c *client) run(running context.Context) {
	var all sync.WaitGroup
	for range users {
		all.Go(func() {
			for i := 1; sleep(running, 10*time.Millisecond) == nil; i++ {
				c.ask(running, prompt{Seed: rand.Uint64(), Blocks: 1 + rand.IntN(maxBlocks)}, i%5 == 0)
			}
		})
	}
	all.Wait()
}

func (c *client) ask(running context.Context, p prompt, impatient bool) {
	ctx, cancel := context.WithTimeout(running, 30*time.Second) // long enough for a restart
	defer cancel()
	if impatient { // at any stage of the request
		defer time.AfterFunc(rand.N(time.Duration(p.Blocks)*(prefillTime+decodeTime)), cancel).Stop()
	}
	got, err := actors.Ask[answer](ctx, c.node, actor.NewPID(c.decoder, "decode"), p)
	switch {
	case err == nil && got == expected(p):
		c.right.Add(1)
	case err == nil:
		c.wrong.Add(1)
	case errors.Is(err, context.Canceled):
		c.canceled.Add(1) // if the answer was on its way already, it is logged as a dead letter, without its contents
	case errors.Is(err, errBusy):
		c.busy.Add(1)
	default:
		c.failed.Add(1)
		log.Print(err)
	}
}

func expected(p prompt) (a answer) {
	for i := range p.Blocks {
		a.Checksum = crc32.Update(a.Checksum, crc32.IEEETable, p.block(i))
	}
	return a
}
